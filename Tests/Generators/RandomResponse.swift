package import TestSupport

/// A random backend response: usually normal, but sometimes invalid, slow or unusual.
package struct RandomResponse {
    /// The fate of the connection after the response.
    package enum End: Sendable {
        /// The connection stays open.
        case keptAlive
        /// The connection stays open, but the response is never completed.
        case stalled
        /// The backend closes the connection.
        case closed
        /// The connection is reset.
        case reset
    }

    /// The response in chunks, with possible delays between them.
    package var chunks: [String]
    package var end = End.keptAlive

    package init(chunks: [String], end: End = .keptAlive) {
        self.chunks = chunks
        self.end = end
    }

    /// A complete keep-alive response.
    package static func plain(to method: String) -> Self {
        Self(chunks: ["HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n\(method == "HEAD" ? "" : "ok")"])
    }

    private static let headers = [
        "Content-Type: text/plain\r\n", "Content-Type: text/html; charset=utf-8\r\n",
        "Location: http://a.test/api/a\r\n",
        "Location: /a\r\n", "Set-Cookie: user=a; Path=/api; Domain=a.test\r\n", "ETag: \"1\"\r\n",
        "Cache-Control: no-store\r\n", "Cache-Control: public, max-age=1, stale-while-revalidate=60\r\n",
        "X-A: 1\r\n", "Remote-User: a\r\n", "Connection: close\r\n", "Connection: keep-alive, x-a\r\n", "Vary: *\r\n",
        "Content-Encoding: gzip\r\n", "Access-Control-Allow-Origin: *\r\n",
        "x-b: \(String(repeating: "b", count: 5_000))\r\n",
    ]

    package static func random(to method: String, _ generator: inout FuzzInputGenerator) -> Self {
        let status =
            generator.chance(75)
            ? "200 OK"
            : generator.element(["201 Made", "302 Found", "401 No", "404 None", "500 Bad", "503 Busy", "429 Slow"])
        let headers = (0..<generator.below(3)).map { _ in generator.element(self.headers) }.joined()
        let body = method == "HEAD" ? "" : String(repeating: "text ", count: generator.element([0, 1, 300, 20_000]))
        let head = "HTTP/1.1 \(status)\r\n\(headers)"
        let whole = "\(head)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
        guard generator.chance(35) else { return Self(chunks: [whole]) }
        switch generator.below(15) {
        case 0:
            return Self(chunks: ["\(head)Transfer-Encoding: chunked\r\n\r\n", "3\r\nabc\r\n", "0\r\nX-T: 1\r\n\r\n"])
        case 1: return Self(chunks: ["\(head)\r\n", body], end: .closed)
        case 2: return Self(chunks: ["\(head)Content-Length: \(body.utf8.count + 9)\r\n\r\n\(body)"], end: .closed)
        case 3: return Self(chunks: ["\(whole)more"])
        case 4:
            return Self(chunks: [
                "HTTP/1.1 100 Continue\r\n\r\n", "HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n", whole,
            ])
        case 5:
            return Self(chunks: ["HTTP/1.1 101 Changed\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n", "frame"])
        case 6: return Self(chunks: ["HTTP/1.1 204 None\r\n\(headers)Content-Length: 3\r\n\r\nabc"])
        case 7: return Self(chunks: ["HTTP/1.1 304 Same\r\n\(headers)\r\n"])
        case 8: return Self(chunks: ["HTTP/1.1 20"], end: generator.element([.reset, .closed, .stalled]))
        case 9: return Self(chunks: [String(whole.prefix(whole.count / 2)), String(whole.dropFirst(whole.count / 2))])
        case 10: return Self(chunks: ["what is this\r\n\r\n"])
        case 11: return Self(chunks: ["\(head)Transfer-Encoding: chunked\r\n\r\n", "zz\r\n"], end: .closed)
        case 12: return Self(chunks: ["HTTP/1.0 200 OK\r\n\r\n\(body)"], end: .closed)
        case 13: return Self(chunks: ["\(head)Content-Length: 1\r\nContent-Length: 2\r\n\r\nab"])
        default: return Self(chunks: [], end: .reset)
        }
    }
}
