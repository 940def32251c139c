/// The contents of a state transfer, as flags of its first message.
struct StateTransferContentFlags: OptionSet, Sendable {
    let rawValue: UInt8
    static let members = StateTransferContentFlags(rawValue: 1)
    /// Backend overrides of all kinds that the receiver supports.
    static let overrides = StateTransferContentFlags(rawValue: 2)
    /// The live members' health reports.
    static let healthReports = StateTransferContentFlags(rawValue: 4)
    static let all: StateTransferContentFlags = [.members, .overrides, .healthReports]
}

/// The TCP requests that are awaiting a response.
struct PendingTCPRequests: Sendable {
    enum Purpose: Sendable, Equatable {
        /// Fetches the cluster state for the first time.
        case join
        /// Synchronizes the member table and backend overrides with another member.
        case sync
        /// Fetches the named member's state for the node's startup sync.
        case copy(String)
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
        /// Tests whether a member that is reachable over UDP is also reachable over TCP.
        case linkCheck
    }

    struct Request: Sendable {
        var id: UInt64
        var purpose: Purpose
        var address: PeerAddress
        /// When the TCP request times out even if the transport has reported no result.
        var deadline: Duration
    }

    private static let capacity = 16
    private var requests: [Request] = []
    private var lastID: UInt64 = 0

    var count: Int { requests.count }
    /// The earliest deadline of any pending request.
    var nextDeadline: Duration? { requests.isEmpty ? nil : requests.map(\.deadline).min() }

    /// Whether a request with this purpose is pending.
    func contains(_ purpose: Purpose) -> Bool { requests.contains { $0.purpose == purpose } }

    /// Registers a request and returns its ID, or nil if too many are pending.
    mutating func register(_ purpose: Purpose, to address: PeerAddress, deadline: Duration) -> UInt64? {
        // Requests to join and to synchronize are always possible, however many probes are in progress.
        guard requests.count < Self.capacity || purpose == .join || purpose == .sync else { return nil }
        lastID &+= 1
        requests.append(Request(id: lastID, purpose: purpose, address: address, deadline: deadline))
        return lastID
    }

    /// Removes and returns the pending TCP request with this ID.
    mutating func remove(_ id: UInt64) -> Request? {
        guard let index = requests.firstIndex(where: { $0.id == id }) else { return nil }
        return requests.remove(at: index)
    }

    /// Removes and returns a request that has timed out.
    mutating func takeExpired(now: Duration) -> Request? {
        guard let index = requests.firstIndex(where: { $0.deadline <= now }) else { return nil }
        return requests.remove(at: index)
    }
}
