/// What a transfer over TCP carries, as flags of its first message.
struct TransferSections: OptionSet, Sendable {
    let rawValue: UInt8
    static let members = TransferSections(rawValue: 1)
    /// Operators' decisions, of all kinds that the receiver knows.
    static let decisions = TransferSections(rawValue: 2)
    /// The living members' opinions.
    static let opinions = TransferSections(rawValue: 4)
    static let all: TransferSections = [.members, .decisions, .opinions]
}

/// Exchanges in progress: requests over TCP that wait for their answers.
struct Exchanges: Sendable {
    enum Purpose: Sendable, Equatable {
        /// To fetch the cluster's state for the first time.
        case join
        /// To bring the tables in line with another member's.
        case sync
        /// To find out whether a member is alive that does not answer over UDP.
        case probe(slot: Int, epoch: UInt64)
        /// To find out whether a dead member or a seed is back.
        case revive
        /// To find out whether TCP reaches the member whose name has this hash, for a path check.
        case path(UInt64)
        /// To ask the member whose name has this hash which members it reaches.
        case survey(UInt64)
        /// To ask the member whose name has this hash what names of backends resolve to.
        case names(UInt64, search: Int)
        /// To ask the member of this name for its certificates.
        case certificates(String)
        /// To find out whether TCP reaches a member that is heard over UDP, for a link check.
        case link
    }

    /// A request that waits.
    struct Pending: Sendable {
        var id: UInt64
        var purpose: Purpose
        var address: PeerAddress
        /// When it counts as failed even if the runner has not reported its end.
        var deadline: Duration
    }

    private static let capacity = 16
    private var pending: [Pending] = []
    private var lastID: UInt64 = 0

    var count: Int { pending.count }
    /// When the first one counts as failed.
    var nextDeadline: Duration? { pending.isEmpty ? nil : pending.map(\.deadline).min() }

    /// Whether a request for this waits.
    func contains(_ purpose: Purpose) -> Bool { pending.contains { $0.purpose == purpose } }

    /// Notes a new request.
    ///
    /// - Returns: Its number, nil when too many wait.
    mutating func open(_ purpose: Purpose, to address: PeerAddress, deadline: Duration) -> UInt64? {
        // Requests to join and to synchronize are always possible, however many probes are in progress.
        guard pending.count < Self.capacity || purpose == .join || purpose == .sync else { return nil }
        lastID &+= 1
        pending.append(Pending(id: lastID, purpose: purpose, address: address, deadline: deadline))
        return lastID
    }

    /// Removes and returns the request with this number.
    mutating func close(_ id: UInt64) -> Pending? {
        guard let index = pending.firstIndex(where: { $0.id == id }) else { return nil }
        return pending.remove(at: index)
    }

    /// Removes and returns a request whose time is over.
    mutating func takeExpired(now: Duration) -> Pending? {
        guard let index = pending.firstIndex(where: { $0.deadline <= now }) else { return nil }
        return pending.remove(at: index)
    }
}
