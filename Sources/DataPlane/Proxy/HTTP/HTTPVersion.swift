/// The HTTP version of a client request.
enum HTTPVersion: Int, CaseIterable {
    case http10
    case http11
    case http2
    case http3

    /// The HTTP version as written in the access log.
    var name: StaticString {
        switch self {
        case .http10: "HTTP/1.0"
        case .http11: "HTTP/1.1"
        case .http2: "HTTP/2"
        case .http3: "HTTP/3"
        }
    }

    /// The version in a logged request line, where parsers expect a minor version.
    var requestLineName: StaticString {
        switch self {
        case .http10, .http11: self.name
        case .http2: "HTTP/2.0"
        case .http3: "HTTP/3.0"
        }
    }

    /// The version number as it appears in traces and metrics.
    var number: StaticString {
        switch self {
        case .http10: "1.0"
        case .http11: "1.1"
        case .http2: "2"
        case .http3: "3"
        }
    }
}

extension Exchange {
    var version: HTTPVersion { self.streamVersion ?? (self.isHTTP10 ? .http10 : .http11) }
}
