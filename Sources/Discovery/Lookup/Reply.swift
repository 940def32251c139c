import CAres

/// The result of one DNS query.
enum DNSReply: Sendable, Equatable {
    /// There are records, though perhaps none of the wanted type.
    case records(DNSRecords)
    /// NXDOMAIN or NODATA, with the negative TTL.
    case none(lifetime: Duration)
    /// No server answered in time.
    case silence
    /// All servers refused, failed, or could not be reached.
    case refusal
    /// The response was truncated and cannot be parsed.
    case cut

    /// The reply for the status and message that c-ares reports.
    init(status: CInt, message: UnsafeBufferPointer<UInt8>) {
        // In a truncated response, NODATA only means that no record fit.
        let isCut = DNSRecords.isCut(message)
        switch status {
        case ARES_SUCCESS where isCut, ARES_ENODATA where isCut:
            self = DNSRecords(message).map(Self.records) ?? .cut
        case ARES_SUCCESS: self = DNSRecords(message).map(Self.records) ?? .refusal
        case ARES_ENODATA, ARES_ENOTFOUND: self = .none(lifetime: DNSRecords(message)?.lifetime ?? .zero)
        // The name became too long when a search domain was appended.
        case ARES_EBADNAME: self = .none(lifetime: .zero)
        case ARES_ETIMEOUT: self = .silence
        default: self = .refusal
        }
    }

    var records: DNSRecords? {
        if case .records(let records) = self { records } else { nil }
    }

    /// Whether a server answered.
    var isAnswer: Bool { self != .silence && self != .refusal && self != .cut }
}
