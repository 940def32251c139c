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
    var version: HTTPVersion { self.connection.stream?.clientInfo.version ?? (self.isHTTP10 ? .http10 : .http11) }

    /// Counts the just-parsed request by version, and decides whether its response advertises HTTP/3.
    func countVersionAndSetAltSvcPort(_ rawHead: UnsafeRawBufferPointer) {
        let listener = self.connection.listener
        listener.metrics.requestsByVersion[self.version.rawValue] &+= 1
        if self.snapshot.settings.http3 != nil { self.altSvcPort = AltSvcHeader.advertisedPort(for: self, rawHead) }
    }
}
