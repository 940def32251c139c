import HTTPWire

/// Rewrites the message heads that the cache stores, sends and serves.
///
/// Response heads lack their final empty line, so that headers can be appended.
package enum CacheHeads {
    /// The headers that describe one connection, transfer or client (RFC 9111 section 3.1).
    private static let unstored: Set<String> = [
        "connection", "keep-alive", "proxy-connection", "te", "transfer-encoding", "upgrade", "content-length", "age",
        "set-cookie", "authentication-info", "proxy-authenticate", "proxy-authentication-info", "proxy-authorization",
    ]
    /// The headers that describe the stored bytes, which a 304 neither changes nor needs.
    private static let bodyHeaders: Set<String> = [
        "content-length", "content-encoding", "content-range", "content-type", "content-md5", "content-digest",
        "transfer-encoding",
    ]
    private static let conditions: Set<String> = [
        "if-none-match", "if-modified-since", "if-match", "if-unmodified-since", "if-range", "range",
    ]

    /// Returns the part of a response head that other clients may see, with `date` if it has no `Date`.
    package static func shared(_ head: UnsafeRawBufferPointer, date: String) -> [UInt8] {
        let hopByHop: Set<String> = Set(HeaderLines(head).filter { $0.isNamed("connection") }.flatMap(\.tokens))
        var result: [UInt8] = self.startLine(of: head)
        result += self.lines(of: head) { !self.unstored.contains($0) && !hopByHop.contains($0) }
        if !HeaderLines(head).contains(where: { $0.isNamed("date") }) { result += "Date: \(date)\r\n".utf8 }
        return result
    }

    /// Returns a stored head with the headers of a 304 (RFC 9111 section 3.2).
    package static func updating(_ stored: UnsafeRawBufferPointer, with update: UnsafeRawBufferPointer) -> [UInt8] {
        let names: Set<String> = Set(HeaderLines(update).map(\.lowercaseName) + ["date"])
            .subtracting(self.bodyHeaders).subtracting(["etag"])
        return self.startLine(of: stored) + self.lines(of: stored) { !names.contains($0) }
            + self.lines(of: update, where: names.contains)
    }

    /// Returns the head of a 304 for a stored response.
    package static func notModified(_ stored: UnsafeRawBufferPointer) -> [UInt8] {
        Array("HTTP/1.1 304 Not Modified\r\n".utf8) + self.lines(of: stored) { !self.bodyHeaders.contains($0) }
    }

    /// Returns the head of a 206 for a stored response with a body of `length` bytes.
    package static func partial(_ stored: UnsafeRawBufferPointer, _ range: Range<Int>, of length: Int) -> [UInt8] {
        var head: [UInt8] = Array("HTTP/1.1 206 Partial Content\r\n".utf8)
        head += self.lines(of: stored) {
            !self.bodyHeaders.contains($0) || $0 == "content-type" || $0 == "content-encoding"
        }
        head += "Content-Range: bytes \(range.lowerBound)-\(range.upperBound - 1)/\(length)\r\n".utf8
        return head + "Content-Length: \(range.count)\r\n".utf8
    }

    /// Returns a request as a GET for the whole response, with a stored head's validators instead of the client's.
    package static func fetching(_ request: UnsafeRawBufferPointer, validating stored: [UInt8]) -> [UInt8] {
        var head: [UInt8] = Array("GET".utf8) + self.startLine(of: request).drop { $0 != UInt8(ascii: " ") }
        head += self.lines(of: request) { !self.conditions.contains($0) }
        stored.withUnsafeBytes { stored in
            // Servers that compare both validators disagree, and a date cannot tell two changes in one second apart.
            if let tag = HeaderLines(stored).first(where: { $0.isNamed("etag") && !$0.value.isEmpty }) {
                head += Array("If-None-Match: ".utf8) + tag.value + "\r\n".utf8
            } else if let date = HeaderLines(stored).first(where: { $0.isNamed("last-modified") }) {
                head += Array("If-Modified-Since: ".utf8) + date.value + "\r\n".utf8
            }
        }
        return head + "\r\n".utf8
    }

    private static func startLine(of head: UnsafeRawBufferPointer) -> [UInt8] {
        Array(head.prefix { $0 != UInt8(ascii: "\r") }) + "\r\n".utf8
    }

    private static func lines(of head: UnsafeRawBufferPointer, where isKept: (String) -> Bool) -> [UInt8] {
        var result: [UInt8] = []
        for line in HeaderLines(head) where isKept(line.lowercaseName) { result += head[line.range] }
        return result
    }
}
