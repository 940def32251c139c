/// Why a header or trailer section is malformed (RFC 9113 section 8), or asks for what is not there.
package enum SectionFault: Error, Equatable, CaseIterable, Sendable {
    /// The name is no token, or has upper-case letters.
    case malformedName
    /// The value has a control character such as CR, LF or NUL, or white space around it.
    case malformedValue
    /// A field that begins with a colon and has no meaning here.
    case unknownPseudoField
    /// A pseudo field that is there twice.
    case repeatedPseudoField
    /// A pseudo field after regular fields.
    case misplacedPseudoField
    /// A pseudo field that has to be there, or to have a value.
    case missingPseudoField
    case malformedMethod
    /// The path is missing, or would mean something else in a request line.
    case malformedPath
    /// The status is not a number from 100 to 999, or it is 101.
    case malformedStatus
    /// Neither `http` nor `https`.
    case unknownScheme
    /// A field that belongs to one connection.
    case connectionField
    /// `:authority` and Host name different hosts.
    case differingHosts
    /// Content-Length is no number, is there twice, or is not what the body has.
    case malformedLength
    /// A section behind the body that does not end the stream.
    case unfinishedTrailers
    /// A header section where another protocol is spoken.
    case sectionInTunnel
    /// CONNECT to another host: this node is no forward proxy.
    case connectUnsupported

    /// The rule that is broken, in words.
    package var rule: String {
        switch self {
        case .malformedName: "a field name is no token in lower case"
        case .malformedValue: "a control character in a field value, or white space around it"
        case .unknownPseudoField: "an unknown field that begins with a colon"
        case .repeatedPseudoField: "two statuses"
        case .misplacedPseudoField: "the status is behind other fields"
        case .missingPseudoField: "no status"
        case .malformedMethod: "the method is not a token"
        case .malformedPath: "the path is malformed"
        case .malformedStatus: "the status is not 100 to 999, or 101"
        case .unknownScheme: "an unknown scheme"
        case .connectionField: "a field that belongs to a connection"
        case .differingHosts: "differing hosts"
        case .malformedLength: "Content-Length is no number, is there twice, or is not what the body has"
        case .unfinishedTrailers: "a second header section that does not end the stream"
        case .sectionInTunnel: "a header section in a tunnel"
        case .connectUnsupported: "CONNECT"
        }
    }

    /// Whether it is about one field, whose name says more.
    var isOfOneField: Bool { [.malformedName, .malformedValue, .connectionField].contains(self) }
}
