import CAres

/// The reply of the name servers to one question.
enum Reply: Sendable, Equatable {
    /// There are records, though perhaps none of the wanted type.
    case records(Records)
    /// The name does not exist, or has no records of this type; and how long that is valid.
    case none(lifetime: Duration)
    /// No server answered in time.
    case silence
    /// All servers refused, failed, or could not be reached.
    case refusal
    /// The answer did not fit into a datagram, and what came of it cannot be read.
    case cut

    /// The reply for the status and message that c-ares reports.
    init(status: CInt, message: UnsafeBufferPointer<UInt8>) {
        // Of an answer that was cut, "nothing" only means that nothing had room.
        let isCut = Records.isCut(message)
        switch status {
        case ARES_SUCCESS where isCut, ARES_ENODATA where isCut:
            self = Records(message).map(Self.records) ?? .cut
        case ARES_SUCCESS: self = Records(message).map(Self.records) ?? .refusal
        case ARES_ENODATA, ARES_ENOTFOUND: self = .none(lifetime: Records(message)?.lifetime ?? .zero)
        // The name became too long when a search domain was appended.
        case ARES_EBADNAME: self = .none(lifetime: .zero)
        case ARES_ETIMEOUT: self = .silence
        default: self = .refusal
        }
    }

    var records: Records? {
        if case .records(let records) = self { records } else { nil }
    }

    /// Whether a server answered.
    var isAnswer: Bool { self != .silence && self != .refusal && self != .cut }
}
