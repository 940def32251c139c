/// The contents of a state transfer, as flags of its first message.
struct TransferSections: OptionSet, Sendable {
    let rawValue: UInt8
    static let members = TransferSections(rawValue: 1)
    /// Backend overrides of all kinds that the receiver supports.
    static let overrides = TransferSections(rawValue: 2)
    /// The live members' health reports.
    static let healthReports = TransferSections(rawValue: 4)
    static let all: TransferSections = [.members, .overrides, .healthReports]
}

/// The TCP requests that are awaiting a response.
struct PendingTCPRequests: Sendable {
    enum Purpose: Sendable, Equatable {
        /// Fetches the cluster state for the first time.
        case join
        /// Reconciles the tables with another member's.
        case sync
        /// Probes a member that does not respond over UDP.
        case probe(slot: Int, epoch: UInt64)
        /// Checks whether a dead member or a seed is back.
        case reconnect
        /// Tests TCP connectivity to the member with this name hash, for a survey.
        case connectivityProbe(UInt64)
        /// Polls the member with this name hash for its connectivity results.
        case surveyPoll(UInt64)
        /// Asks the member with this name hash to resolve backend names.
        case peerLookup(UInt64, search: Int)
        /// Requests the named member's certificates.
        case certificates(String)
        /// Tests TCP to a member that is reachable over UDP, for a link check.
        case linkCheck
    }

    struct Pending: Sendable {
        var id: UInt64
        var purpose: Purpose
        var address: PeerAddress
        /// When the request counts as failed even if the runner has reported no result.
        var deadline: Duration
    }

    private static let capacity = 16
    private var pending: [Pending] = []
    private var lastID: UInt64 = 0

    var count: Int { pending.count }
    /// The earliest deadline of any pending request.
    var nextDeadline: Duration? { pending.isEmpty ? nil : pending.map(\.deadline).min() }

    /// Whether a request with this purpose is pending.
    func contains(_ purpose: Purpose) -> Bool { pending.contains { $0.purpose == purpose } }

    /// Registers a request and returns its ID, or nil if too many are pending.
    mutating func open(_ purpose: Purpose, to address: PeerAddress, deadline: Duration) -> UInt64? {
        // Requests to join and to synchronize are always possible, however many probes are in progress.
        guard pending.count < Self.capacity || purpose == .join || purpose == .sync else { return nil }
        lastID &+= 1
        pending.append(Pending(id: lastID, purpose: purpose, address: address, deadline: deadline))
        return lastID
    }

    /// Removes and returns the pending TCP request with this ID.
    mutating func close(_ id: UInt64) -> Pending? {
        guard let index = pending.firstIndex(where: { $0.id == id }) else { return nil }
        return pending.remove(at: index)
    }

    /// Removes and returns a request that has timed out.
    mutating func takeExpired(now: Duration) -> Pending? {
        guard let index = pending.firstIndex(where: { $0.deadline <= now }) else { return nil }
        return pending.remove(at: index)
    }
}
