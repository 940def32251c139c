import Base
import TestSupport

@testable import EventLoops

/// Simulated backends that mark each response with its page, user, language, site and version, and send it in parts.
final class MarkingBackend {
    /// The caching headers of each page.
    static let pages = [
        "/public": "Cache-Control: public, max-age=1",
        "/refreshed": "Cache-Control: max-age=1, stale-while-revalidate=9",
        "/large": "Cache-Control: public, max-age=1", "/vary": "Vary: Accept-Language", "/silent": "Server: test",
        "/validated": "Cache-Control: no-cache", "/private": "Cache-Control: private",
        "/login": "Cache-Control: public, max-age=9\r\nSet-Cookie: new",
    ]
    static let personalPages = ["/silent", "/validated", "/private", "/login", "/refreshed"]

    var version = 0
    var isFailing = false
    private(set) var requestCount = 0
    private let harness: ProxyHarness
    private var random: FastRandomGenerator
    /// The open connections with what they will send, where nil stands for a close.
    private var connections: [(wire: FakeConnection, parts: [String?])] = []

    init(_ harness: ProxyHarness, seed: UInt64) { (self.harness, random) = (harness, FastRandomGenerator(seed: seed)) }

    static func body(_ marks: [String], version: Int) -> String {
        "\(marks.joined(separator: "|"))|\(version)|\(String(repeating: "x", count: marks[0] == "/large" ? 9_000 : 99))end"
    }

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
        while let wire = try harness.accept() { connections.append((wire, [])) }
        connections.removeAll { $0.wire.isClosed }
        for (index, (wire, _)) in connections.enumerated() {
            if !wire.text.isEmpty { connections[index].parts = respond(to: wire.takeText()) }
            guard !connections[index].parts.isEmpty, random.chance(60) else { continue }
            if let part = connections[index].parts.removeFirst() { wire.send(part) } else { wire.finish() }
        }
    }

    private func respond(to request: String) -> [String?] {
        requestCount += 1
        if isFailing, random.chance(60) {
            return [random.chance(50) ? nil : "HTTP/1.1 503 Down\r\nContent-Length: 0\r\n\r\n"]
        }
        let (start, headers, _) = Self.parse(request)
        let page = String(start.split(separator: " ")[1])
        let head = "\(Self.pages[page, default: ""])\r\nETag: \"\(version)\"\r\nCache-Groups: \"pages\"\r\n"
        guard headers["if-none-match"] != "\"\(version)\"" else { return ["HTTP/1.1 304 Same\r\n\(head)\r\n"] }
        let user = Self.personalPages.contains(page) ? headers["cookie"] : nil
        let marks = [page, user, page == "/vary" ? headers["accept-language"] : nil, headers["x-site"]]
        let body = Self.body(marks.map { $0 ?? "" }, version: version)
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
