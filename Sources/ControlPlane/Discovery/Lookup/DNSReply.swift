import CAres

/// The result of one DNS query.
enum DNSReply: Sendable, Equatable {
    /// The DNS response has records, though possibly none of the queried type.
    case records(DNSRecords)
    /// NXDOMAIN or NODATA, with the negative TTL.
    case none(lifetime: Duration)
    /// No DNS server responded before the timeout.
    case timeout
    /// Every DNS server refused the query, failed or was unreachable.
    case failure
    /// The response was truncated and cannot be parsed.
    case truncated

    /// The reply for the status and message that c-ares reports.
    init(status: CInt, message: UnsafeBufferPointer<UInt8>) {
        // In a truncated response, NODATA only means that no record fit.
        let isTruncated = DNSRecords.isTruncated(message)
        switch status {
        case ARES_SUCCESS where isTruncated, ARES_ENODATA where isTruncated:
            self = DNSRecords(message).map(Self.records) ?? .truncated
        case ARES_SUCCESS: self = DNSRecords(message).map(Self.records) ?? .failure
        case ARES_ENODATA, ARES_ENOTFOUND: self = .none(lifetime: DNSRecords(message)?.ttl ?? .zero)
        // The name became too long when a search domain was appended.
        case ARES_EBADNAME: self = .none(lifetime: .zero)
        case ARES_ETIMEOUT: self = .timeout
        default: self = .failure
        }
    }

    var records: DNSRecords? {
        if case .records(let records) = self { records } else { nil }
    }

    /// Whether a DNS server sent a usable response, including NXDOMAIN and NODATA.
    var isUsableResponse: Bool { self != .timeout && self != .failure && self != .truncated }
}
