import ApusConfiguration
import HTTPWire

/// An answer that a route gives in the backend's place, without the fields that depend on the connection.
package struct RouteAnswer: Sendable {
    package let status: Int
    /// Status line and fields without the empty line.
    package var head: [UInt8]
    package var body: [UInt8]
    /// Whether it has a Strict-Transport-Security of its own.
    package var hasStrictTransport = false
    /// Whether it is an error answer without a body, so that an operator's page may be added.
    package var isBare = false
    /// Whether a text that says what the status means is added, an operator's or the usual one.
    package var isExplained = false

    package init(status: Int, head: [UInt8], body: [UInt8] = []) {
        self.status = status
        self.head = head
        self.body = body
    }
}

extension RouteAnswer {
    /// An error with the text for its status; `field`: a further line of the head.
    package static func error(_ status: Int, field: String = "") -> Self {
        let head = "HTTP/1.1 \(status) \(StatusPhrase.of(status))\r\n\(field)Content-Length: 0\r\n"
        var answer = Self(status: status, head: Array(head.utf8))
        answer.isExplained = true
        return answer
    }

    /// The redirect of a request for a folder whose path lacks the final slash.
    package static func folder(_ view: RequestView) -> Self {
        var head = Array("HTTP/1.1 301 \(StatusPhrase.of(301))\r\nLocation: ".utf8)
        // What begins with two slashes would be another host.
        head += repeatElement("/.".utf8, count: RequestPath.extraSlashes(view.path) > 0 ? 1 : 0).joined()
        head.appendEscapedURI(view.path)
        head.append(UInt8(ascii: "/"))
        if view.parser.request.hasQuery {
            head.append(UInt8(ascii: "?"))
            head.appendEscapedURI(view.parser.request.query.slice(of: view.bytes))
        }
        return Self(status: 301, head: head + "\r\nContent-Length: 0\r\n".utf8)
    }
}

/// A route's fixed answer, written once.
package struct PreparedAnswer: Sendable {
    /// The answer to every request.
    package let answer: RouteAnswer

    /// The answer of a route that has files and nothing else, where there is no file.
    package static let missingFile = Self(answer: .error(404))

    private init(answer: RouteAnswer) { self.answer = answer }

    init(_ fixed: Route.FixedAnswer) {
        var head = "HTTP/1.1 \(fixed.status) \(StatusPhrase.of(fixed.status))\r\n"
        let names = fixed.headers.map { $0.name.lowercased() }
        if !fixed.body.isEmpty, !names.contains("content-type") {
            head += "Content-Type: text/plain; charset=utf-8\r\n"
        }
        for line in fixed.headers { head += "\(line.name): \(line.value)\r\n" }
        // Answers with these statuses have no body, and may not have a Content-Length (RFC 9110 section 8.6).
        if fixed.status != 204, fixed.status != 304 {
            head += "Content-Length: \(fixed.body.utf8.count)\r\n"
        }
        var answer = RouteAnswer(status: fixed.status, head: Array(head.utf8), body: Array(fixed.body.utf8))
        answer.isBare = fixed.status >= 400 && fixed.body.isEmpty && !names.contains("content-type")
        answer.hasStrictTransport = names.contains("strict-transport-security")
        self.answer = answer
    }
}

/// A route's redirect: `Location` is made of the request's URI and of what the route puts in its place.
///
/// Nothing in it can end the line or name another host than the route allows: targets and hosts of requests were checked byte by
/// byte, and the location is an absolute URI, in which a path that begins with `//` is no authority.
package struct RedirectAnswer: Sendable {
    private let status: Int
    private let scheme: String?
    private let host: String?
    private let port: Int?
    private let path: PathRewrite?
    /// In the place of the request's; empty for none.
    private let query: [UInt8]?

    /// `query`: What the redirect's own makes of the request's; nil where it keeps that.
    init(_ redirect: Route.Redirect, match: Route.Match, query: [UInt8]? = nil) {
        self.status = redirect.status
        self.scheme = redirect.scheme
        self.host = redirect.host
        self.port = redirect.port
        self.path = redirect.path.map { PathRewrite($0, match: match) }
        self.query = redirect.stripsQuery ? [] : query
    }

    /// The answer to a request; nil for one without a host, for which there is no absolute URI.
    package func answer(_ view: RequestView) -> RouteAnswer? {
        var head = Array("HTTP/1.1 \(self.status) \(StatusPhrase.of(self.status))\r\nLocation: ".utf8)
        if self.host == nil, view.parser.request.host.isEmpty {
            guard self.scheme == nil, self.port == nil else { return nil }
            // A relative reference; `/.` keeps a path that begins with `//` from being one to another host.
            self.writePath(view, into: &head, guardsSlashes: true)
        } else {
            self.writeOrigin(view, into: &head)
            self.writePath(view, into: &head, guardsSlashes: false)
        }
        head += "\r\nContent-Length: 0\r\n".utf8
        return RouteAnswer(status: self.status, head: head)
    }

    private func writeOrigin(_ view: RequestView, into head: inout [UInt8]) {
        let (request, bytes) = (view.parser.request, view.bytes)
        let current = "\(view.client.scheme)"
        let scheme = self.scheme ?? current
        head += "\(scheme)://".utf8
        if let host = self.host {
            head += host.utf8
        } else {
            head += request.host.slice(of: bytes)
        }
        if let port = self.port {
            if port != (scheme == "https" ? 443 : 80) { head += ":\(port)".utf8 }
        } else if self.host == nil, scheme == current, view.client.askedPort != 0 {
            if "\(view.client.askedPort)" != "\(view.client.schemePort)" {
                head += ":\(view.client.askedPort)".utf8
            }
        } else if self.host == nil, scheme == current {
            let port = ByteRange(from: request.host.end, to: request.authority.end)
            if port.count > 1 { head += port.slice(of: bytes) }
        }
    }

    private func writePath(_ view: RequestView, into head: inout [UInt8], guardsSlashes: Bool) {
        let request = view.parser.request
        var target: [UInt8] = []
        let path =
            request.form == .asterisk
            ? UnsafeRawBufferPointer("/") : view.path
        if let change = self.path {
            change.pieces(of: path) { target += $0 }
        } else {
            target += path
        }
        // Browsers take a backslash for a slash.
        let second = target.dropFirst().first
        if guardsSlashes, second == UInt8(ascii: "/") || second == UInt8(ascii: "\\") { head += "/.".utf8 }
        target.withUnsafeBytes { head.appendEscapedURI($0) }
        if let query = self.query {
            if !query.isEmpty { head += [UInt8(ascii: "?")] + query }
        } else if request.hasQuery {
            head.append(UInt8(ascii: "?"))
            head.appendEscapedURI(request.query.slice(of: view.bytes))
        }
    }
}

extension [UInt8] {
    /// Writes a part of a request's target into a URI, which is ASCII (RFC 3986 section 2).
    fileprivate mutating func appendEscapedURI(_ text: UnsafeRawBufferPointer) {
        if text.allSatisfy({ $0 < 0x80 }) {
            self += text
        } else {
            for byte in text {
                if byte < 0x80 { self.append(byte) } else { self += "%\(String(byte, radix: 16))".utf8 }
            }
        }
    }
}
