import Base
import TestSupport

@testable import EventLoops

/// Simulated backends that mark each response with what they read in its request, and send it in parts.
final class MarkingBackend {
    /// The caching headers of each page.
    static let pages = [
        "/public": "Cache-Control: public, max-age=1",
        "/refreshed": "Cache-Control: max-age=1, stale-while-revalidate=9",
        "/large": "Cache-Control: public, max-age=1", "/vary": "Vary: Accept-Language", "/silent": "Server: test",
        "/validated": "Cache-Control: no-cache", "/private": "Cache-Control: private",
        "/login": "Cache-Control: public, max-age=9\r\nSet-Cookie: new", "/article": "Cache-Control: s-maxage=2",
    ]
    static let unstorablePages = ["/private", "/login"]
    static let stablePorts = [1, 2]
    private static let personalPages = ["/silent", "/validated", "/private", "/login", "/refreshed"]

    var version = 0
    var isFailing = false
    /// The calls of ``serve()`` before a response begins.
    var delay = 0
    private(set) var requestCount = 0
    /// The `X-Visit` of each request that got a client error.
    private(set) var rejectedVisits: Set<String> = []
    private var nextStall = 0
    private let harness: ProxyHarness
    private var random: FastRandomGenerator
    /// The open connections with what they will send, where nil stands for a close.
    private var connections: [(wire: FakeConnection, port: Int, delay: Int, parts: [String?])] = []

    init(_ harness: ProxyHarness, seed: UInt64) { (self.harness, random) = (harness, FastRandomGenerator(seed: seed)) }

    /// Returns everything in a request that its response depends on.
    static func marks(_ page: String, _ headers: [String: String]) -> [String] {
        let user = ["cookie", "authorization", "x-sessiontoken", "x-clientsecret"].compactMap { headers[$0] }.joined()
        let host = headers["forwarded"]?.prefix { $0 != "," }.suffix(1) ?? headers["x-forwarded-host"]?.suffix(1) ?? "a"
        var marks = [page, "host \(host)", "site \(headers["x-site"] ?? "")"]
        if personalPages.contains(page) { marks.append("user \(user)") }
        if page == "/article" { marks.append(user.contains("ann") || user.contains("bob") ? "members" : "guests") }
        if page == "/vary" { marks.append("language \(headers["accept-language"] ?? "")") }
        return marks
    }

    static func body(_ marks: [String], version: Int) -> String {
        "|\(marks.joined(separator: "|"))|\(version)|\(String(repeating: "x", count: marks[0] == "/large" ? 9_000 : 99))end"
    }

    func stallNextRequest(ticks: Int) { nextStall = ticks }

    static func parse(_ message: String) -> (start: String, headers: [String: String], body: String) {
        var (rest, lines) = (message[...], [Substring]())
        while let end = rest.firstIndex(of: "\r\n"), lines.last != "" {
            lines.append(rest[..<end])
            rest = rest[end...].dropFirst()
        }
        let pairs = lines.dropFirst().dropLast().map { $0.split(separator: ":", maxSplits: 1) }
        let headers = Dictionary(pairs.map { ($0[0].lowercased(), String($0[1].dropFirst())) }) { "\($0), \($1)" }
        return (String(lines.first ?? ""), headers, String(rest))
    }

    /// Reads new requests, and sends the next part of most responses.
    func serve() throws {
        while let port = harness.connector.pendingConnects.first?.port,
            let wire = try harness.accept()
        {
            connections.append((wire, port, 0, []))
        }
        connections.removeAll { $0.wire.isClosed }
        for (index, (wire, port, _, _)) in connections.enumerated() {
            if !wire.text.isEmpty {
                connections[index].parts = respond(to: wire.takeText(), port: port)
                connections[index].delay = max(delay, exchange(&nextStall, with: 0))
            }
            connections[index].delay -= 1
            guard connections[index].delay < 0, !connections[index].parts.isEmpty, random.chance(60) else { continue }
            if let part = connections[index].parts.removeFirst() { wire.send(part) } else { wire.finish() }
        }
    }

    private func respond(to request: String, port: Int) -> [String?] {
        requestCount += 1
        if isFailing, random.chance(60) {
            let status = random.element([429, 500, 503, 503])
            return [random.chance(50) ? nil : "HTTP/1.1 \(status) Down\r\nContent-Length: 0\r\n\r\n"]
        }
        let (start, headers, _) = Self.parse(request)
        let page = String(start.split(separator: " ")[1])
        let isOtherVersion = headers["if-match"].map { $0 != "\"\(version)\"" } ?? false
        if let status = headers["x-error"] ?? (isOtherVersion ? "412" : nil) {
            rejectedVisits.insert(headers["x-visit"] ?? "")
            return ["HTTP/1.1 \(status) No\r\nContent-Length: 0\r\n\r\n"]
        }
        let head =
            "\(Self.pages[page, default: ""])\r\nETag: \"\(version)\"\r\nCache-Groups: \"pages\"\r\n"
            + "X-Pool: \(Self.stablePorts.contains(port) ? "stable" : "new")\r\n"
        guard headers["if-none-match"] != "\"\(version)\"" else { return ["HTTP/1.1 304 Same\r\n\(head)\r\n"] }
        let body = Self.body(Self.marks(page, headers), version: version)
        let (first, rest) = (String(body.prefix(50)), String(body.dropFirst(50)))
        let parts: [String?] =
            random.chance(50)
            ? ["HTTP/1.1 200 OK\r\n\(head)Content-Length: \(body.utf8.count)\r\n\r\n", first, rest]
            : [
                "HTTP/1.1 200 OK\r\n\(head)Transfer-Encoding: chunked\r\n\r\n3", "2\r\n\(first)\r",
                "\n\(String(rest.utf8.count, radix: 16))\r\n\(rest)\r\n0\r\n\r\n",
            ]
        return isFailing ? parts.dropLast() + [nil] : parts
    }
}
