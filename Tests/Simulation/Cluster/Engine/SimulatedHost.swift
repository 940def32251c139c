@testable import Gossip

/// A machine of the virtual network: an address at which processes run, one after the other.
final class SimulatedHost {
    /// The maximum number of events queued for a paused process, roughly a socket buffer's worth.
    static let maxBacklog = 300

    let index: Int
    /// The member name of this host's processes.
    let name: String
    let address: PeerAddress
    /// The current process, which may be lingering after leaving.
    var process: SimulatedProcess?
    /// The overrides on its disk.
    var savedOverrides: [BackendOverride] = []
    /// By how many milliseconds its wall clock is ahead of the true time.
    var clockOffset: Int64 = 0
    /// The ID of the current pause, or nil while running.
    var stop: Int?
    var stops = 0
    /// The events that arrived while it was stopped.
    var backlog: [SimulationEvent] = []
    /// Whether the kernel refuses to send.
    var doSendsFail = false
    /// The number of processes that were started here.
    var processCount = 0

    init(index: Int, name: String) {
        self.index = index
        self.name = name
        address = Self.address(index)
    }

    /// The address of the host of an index.
    static func address(_ index: Int) -> PeerAddress {
        let bytes: [UInt8] = [10, 0, UInt8(index / 250), UInt8(index % 250 + 1)]
        guard let address = PeerAddress(bytes: bytes, port: 7_946) else { preconditionFailure("no such address") }
        return address
    }

    /// The process, if it is participating in the cluster.
    var running: SimulatedProcess? {
        guard let process, process.lifecycle == .running else { return nil }
        return process
    }
}

/// One simulated node process with its gossip machine, published state and metadata.
final class SimulatedProcess {
    enum Lifecycle {
        /// Participating in the cluster.
        case running
        /// The process has left the cluster but still responds.
        case left
        /// The process has exited.
        case ended
    }

    /// Another member's load as received by this process.
    struct ReceivedLoad: Equatable {
        var counts: [BackendKey: UInt32] = [:]
        var inFlight: UInt32 = 0
    }

    let host: Int
    let identity: MemberIdentity
    let begunAt: Int64
    var machine: GossipStateMachine
    var seals: SimulatedSealing?
    var lifecycle = Lifecycle.running
    var wakeNumber = 0
    /// The pending TCP requests by ID.
    var requests: [UInt64: SealedMessageID?] = [:]

    var view: ClusterView?
    var isJoined = false
    /// The other node that has its name, if there is one.
    var nameHolder: MemberIdentity?
    /// A later epoch of this name known to the cluster, which forces a restart.
    var supersededBy: MemberIdentity?
    var loads: [MemberIdentity: ReceivedLoad] = [:]
    var healthReports: [MemberIdentity: [BackendKey: HealthReport]] = [:]

    /// The backend health state; nil when the scenario has none.
    var health: SimulatedHealth?
    var metadata: MemberMetadata
    var report = LoadReport()
    var ownHealthReports: [HealthReport] = []
    /// Whether the health reports must be resampled on the next tick.
    var areHealthReportsStale = true
    var ticks = 0
    /// Whether a send failure event is already queued.
    var isSendFailureDue = false

    // The invariant checker's records of what this process has published.
    var beliefs: [String: Belief] = [:]
    var goneSinceView: Set<MemberIdentity> = []
    var ratchets: [MemberIdentity: UInt32] = [:]
    var incarnations: [MemberIdentity: UInt64] = [:]
    var savedOverrides: [BackendOverride.Subject: BackendOverride] = [:]

    init(host: Int, identity: MemberIdentity, metadata: MemberMetadata, machine: GossipStateMachine, begunAt: Int64) {
        self.host = host
        self.identity = identity
        self.metadata = metadata
        self.machine = machine
        self.begunAt = begunAt
    }

    /// Whether the process is running and holds its name.
    var isMember: Bool { lifecycle == .running && nameHolder == nil }
}

/// Seals and opens the packets of one process.
struct SimulatedSealing {
    static let cluster = "simulation"

    var sealer: GossipPacketEncryptor
    var opener: GossipPacketDecryptor

    init(own: MemberIdentity, ring: KeyRing, settings: GossipSettings) {
        let security = GossipEncryptionMode.sealed(ring)
        let size = settings.maxTCPPayloadBytes
        sealer = GossipPacketEncryptor(
            localIdentity: own,
            cluster: Self.cluster,
            security: security,
            maxTransferBytes: size
        )
        opener = GossipPacketDecryptor(
            localIdentity: own,
            cluster: Self.cluster,
            security: security,
            maxTransferBytes: size
        )
    }

    /// The test key derived from a number.
    static func key(_ number: UInt8) -> ClusterKey {
        guard let key = ClusterKey(bytes: [UInt8](repeating: number, count: ClusterKey.byteCount)) else {
            preconditionFailure("a key of the right size is a key")
        }
        return key
    }

    /// The ring of the keys of these numbers, the one that seals first.
    static func ring(_ numbers: [UInt8]) -> KeyRing {
        guard let ring = KeyRing(numbers.map(key)) else { preconditionFailure("different keys are a ring") }
        return ring
    }
}
