/// The reason a header or trailer section is malformed (RFC 9113 section 8) or unsupported.
package enum HeaderSectionError: Error, Equatable, CaseIterable, Sendable {
    /// A header name is not a lowercase HTTP token.
    case malformedName
    /// The value has a control character such as CR, LF or NUL, or whitespace around it.
    case malformedValue
    /// An unknown or unexpected pseudo-header.
    case unknownPseudoHeader
    /// A duplicate pseudo-header.
    case repeatedPseudoHeader
    /// A pseudo-header after regular headers.
    case misplacedPseudoHeader
    /// A required pseudo-header is missing or empty.
    case missingPseudoHeader
    case malformedMethod
    /// The `:path` pseudo-header is missing, or is not safe to use as an HTTP/1.1 request target.
    case malformedPath
    /// The status is not a number from 100 to 999, or it is 101.
    case malformedStatus
    /// The `:scheme` pseudo-header is neither `http` nor `https`.
    case unknownScheme
    /// A hop-by-hop header such as Connection.
    case connectionSpecificHeader
    /// `:authority` and Host name different hosts.
    case differingHosts
    /// Content-Length is invalid, duplicated, or does not match the body.
    case malformedLength
    /// Trailers without END_STREAM.
    case unfinishedTrailers
    /// A header section arrived on a tunnel stream, which may carry only data.
    case sectionInTunnel
    /// A plain CONNECT.
    ///
    /// Apus is not a forward proxy.
    case connectUnsupported

    /// A description for logs.
    package var message: String {
        switch self {
        case .malformedName: "header name is not a lowercase token"
        case .malformedValue: "header value has a control character or surrounding whitespace"
        case .unknownPseudoHeader: "unknown pseudo-header"
        case .repeatedPseudoHeader: "duplicate :status"
        case .misplacedPseudoHeader: "pseudo-header after regular headers"
        case .missingPseudoHeader: "missing :status"
        case .malformedMethod: "invalid :method pseudo-header (not a token)"
        case .malformedPath: "invalid :path pseudo-header"
        case .malformedStatus: "invalid :status (must be 100 to 999, except 101)"
        case .unknownScheme: ":scheme must be http or https"
        case .connectionSpecificHeader: "connection-specific header"
        case .differingHosts: ":authority and Host differ"
        case .malformedLength: "Content-Length is invalid, duplicated, or does not match the body"
        case .unfinishedTrailers: "trailers without END_STREAM"
        case .sectionInTunnel: "unexpected header section in a tunnel"
        case .connectUnsupported: "CONNECT is not supported"
        }
    }

    /// Whether the error concerns one header, whose name is worth logging.
    var concernsSingleHeader: Bool { [.malformedName, .malformedValue, .connectionSpecificHeader].contains(self) }
}
