/// The version of HTTP that a client's request came in.
enum HTTPVersion: Int, CaseIterable {
    case http10
    case http11
    case http2
    case http3

    /// As the access log has it.
    var name: StaticString {
        switch self {
        case .http10: "HTTP/1.0"
        case .http11: "HTTP/1.1"
        case .http2: "HTTP/2"
        case .http3: "HTTP/3"
        }
    }

    /// As traces and metrics have it.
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
    var version: HTTPVersion { self.connection.stream?.peer.version ?? (self.isHTTP10 ? .http10 : .http11) }

    /// Counts the request that was just parsed by its version, and notes whether its answer tells of HTTP/3.
    func noteVersion(_ raw: UnsafeRawBufferPointer) {
        let listener = self.connection.listener
        listener.metrics.versions[self.version.rawValue] &+= 1
        if listener.settings.http3 != nil { self.alternativePort = AlternativeService.port(for: self, raw) }
    }
}
