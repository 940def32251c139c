import TestSupport

@testable import EventLoops

/// One request of a ``CacheSchedule``, over HTTP/1.1 or HTTP/2.
struct CacheVisit {
    struct Response {
        private static let varying = [
            "age", "cache-status", "date", "etag", "content-length", "transfer-encoding", "x-pool",
        ]

        let status: Int
        let headers: [String: String]
        let body: String

        /// The headers that depend neither on the cache nor on the time of the fetch.
        var comparable: [String: String] { headers.filter { !Self.varying.contains($0.key) } }
    }

    let id: String
    let tick: Int
    let page: String
    let headers: [String: String]
    /// The route's header, and the version at the last purge, when the request was sent.
    let site: String
    let purgedVersion: Int
    let followsRollback: Bool
    let wire: FakeConnection
    var peer: SimulatedHTTP2Peer?
    var leavesAt: Int?
    var resumesAt: Int?

    mutating func send(isHTTP2: Bool) {
        let lines = [("x-visit", id)] + headers.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
        guard isHTTP2 else {
            return wire.send("GET \(page) HTTP/1.1\r\nHost: a\r\n\(lines.map { "\($0): \($1)\r\n" }.joined())\r\n")
        }
        peer = SimulatedHTTP2Peer(wire, isServer: false)
        let start = [(":method", "GET"), (":scheme", "http"), (":path", page), (":authority", "a")]
        _ = peer?.request(TestHeaderList(start + lines), body: nil)
    }

    /// Returns the response if its framing shows it to be complete.
    func response() -> Response? {
        guard let peer else {
            let (start, headers, body) = MarkingBackend.parse(wire.text)
            guard let status = Int(start.prefix(12).suffix(3)) else { return nil }
            if let length = status == 304 ? "0" : headers["content-length"] {
                return Int(length) == body.utf8.count ? Response(status: status, headers: headers, body: body) : nil
            }
            let lines = body.utf8.split(separator: 0x0A).map { $0.dropLast() }
            let payload = stride(from: 1, to: lines.count, by: 2).map { String(Substring(lines[$0])) }.joined()
            return body.hasSuffix("\r\n0\r\n\r\n") ? Response(status: status, headers: headers, body: payload) : nil
        }
        peer.read()
        guard let stream = peer.streams[1], stream.isRemoteClosed, !stream.wasReset,
            let status = stream.sections[0].first(name: ":status").flatMap({ Int($0) })
        else { return nil }
        let headers = Dictionary(stream.sections[0].map { ($0.name, $0.value) }) { "\($0), \($1)" }
        return Response(status: status, headers: headers, body: String(decoding: stream.body, as: UTF8.self))
    }
}
