import Base
import Cluster
import Gossip

/// What a node tells starting members about its own startup sync.
struct SyncStatus: BinaryPackable, Sendable, Equatable {
    /// Whether the node has the cluster's state.
    ///
    /// Unlike readiness, a drain or a failed pool does not clear this.
    var isSynced: Bool = false
    /// Whether the node has found its seeds, and gossips only on loopback.
    ///
    /// Elsewhere the seeds prove nothing, since members that are not seeds may be running.
    var hasFoundAllSeeds: Bool = false
    /// See ``SeedSearch/hasSilentSeeds``.
    var hasSilentSeeds: Bool = false
    /// A hash of the live members, including the node itself.
    var membersHash: UInt64 = 0

    mutating func pack(_ packer: inout BinaryPacker) {
        packer.packBool(&self.isSynced)
        packer.packBool(&self.hasFoundAllSeeds)
        packer.packBool(&self.hasSilentSeeds)
        packer.packInteger(&self.membersHash)
    }
}

/// Decides from which members a starting node copies the cluster's state, and when it has that state.
///
/// It performs no I/O. See `docs/development/shared-state.md`.
struct StartupSyncStateMachine: Sendable {
    /// The node's view of the cluster.
    struct Input: Sendable {
        var local: MemberIdentity
        /// The other live members.
        var members: [ClusterView.Member]
        var seeds: SeedSearch
        /// Whether an ``OutdatedMember`` is live, whose state this node cannot copy.
        var hasOutdatedMembers: Bool = false

        /// See ``SyncStatus/hasFoundAllSeeds``.
        var hasFoundAllSeeds: Bool { self.seeds.isLoopbackOnly && self.seeds.hasFoundAll }

        var membersHash: UInt64 {
            (self.members.map(\.identity) + [self.local]).reduce(0) {
                $0 &+ HashMixer.combine(HashMixer.hash($1.name), $1.epoch)
            }
        }
    }

    /// The members to copy from.
    enum Source: Sendable, Equatable {
        /// One member that has the cluster's state.
        case synced(MemberIdentity)
        /// All members that were not copied yet, none of which has the cluster's state.
        case all([MemberIdentity])

        var members: [MemberIdentity] {
            switch self {
            case .synced(let member): [member]
            case .all(let members): members
            }
        }
    }

    private struct Peer: Sendable {
        var status: SyncStatus?
        var isQueryRunning: Bool = false
        /// When the last query ended.
        var queriedAt: Duration?
        var failedCopyCount: Int = 0
        var isCopied: Bool = false
    }

    private static let maxConcurrentQueries: Int = 8
    /// The time between two queries to one member, per live member.
    private static let queryIntervalPerMember: Duration = .milliseconds(20)

    /// Whether the node has copied the best source that it could find, and so may serve.
    private(set) var hasCopied: Bool = false
    /// Whether the node no longer looks for a better source.
    private(set) var isFinal: Bool = false
    /// Whether the node has been synced before, which a seed that falls silent later does not undo.
    private var wasSynced: Bool = false
    private var peers: [MemberIdentity: Peer] = [:]

    func status(_ input: Input) -> SyncStatus {
        SyncStatus(
            isSynced: self.isSynced(input),
            hasFoundAllSeeds: input.hasFoundAllSeeds,
            hasSilentSeeds: input.seeds.hasSilentSeeds,
            membersHash: input.membersHash
        )
    }

    /// Whether a seed of this node or of another starting member may hide the cluster.
    func hasSilentSeeds(_ input: Input) -> Bool {
        input.seeds.hasSilentSeeds || self.peers.values.contains { $0.status?.hasSilentSeeds == true }
    }

    /// Returns the members to query for their status now, ready ones first.
    mutating func startQueries(_ input: Input, now: Duration) -> [MemberIdentity] {
        let live: Set<MemberIdentity> = Set(input.members.map(\.identity))
        self.peers = self.peers.filter { live.contains($0.key) }
        self.wasSynced = self.wasSynced || self.isSynced(input)
        let (interval, membersHash): (Duration, UInt64) = (Self.queryIntervalPerMember * live.count, input.membersHash)
        func rank(_ member: ClusterView.Member) -> (Duration, Int, UInt64) {
            // The hash spreads the nodes of a burst over the sources.
            let hash: UInt64 = HashMixer.combine(HashMixer.hash(member.identity.name), HashMixer.hash(input.local.name))
            return (self.peers[member.identity]?.queriedAt ?? .zero, member.metadata.isReady ? 0 : 1, hash)
        }
        let due: [ClusterView.Member] = input.members.filter { member in
            let peer: Peer = self.peers[member.identity] ?? Peer()
            // A new member may be the seed that was silent.
            let isOutdated: Bool = peer.status.map { $0.hasSilentSeeds && $0.membersHash != membersHash } ?? false
            guard !peer.isCopied || isOutdated && !self.wasSynced else { return false }
            return member.acceptsQueries && !peer.isQueryRunning && peer.queriedAt.map { now - $0 >= interval } ?? true
        }
        let room: Int = Self.maxConcurrentQueries - self.peers.values.count(where: \.isQueryRunning)
        let chosen: [MemberIdentity] = due.sorted { rank($0) < rank($1) }.prefix(max(0, room)).map(\.identity)
        for member in chosen { self.peers[member, default: Peer()].isQueryRunning = true }
        return chosen
    }

    /// Records a member's status, which is nil if it did not respond.
    mutating func queryEnded(to member: MemberIdentity, status: SyncStatus?, now: Duration) {
        guard var peer = self.peers[member] else { return }
        if status != nil || !peer.isCopied { peer.status = status }
        (peer.isQueryRunning, peer.queriedAt) = (false, now)
        self.peers[member] = peer
    }

    /// Returns the members to copy from now, or nil to keep looking.
    func source(_ input: Input) -> Source? {
        guard !self.isFinal, self.hasCopied || !input.hasOutdatedMembers else { return nil }
        let members: [ClusterView.Member] = self.uncopied(input)
        let isSearchOver: Bool = self.hasCopied || input.seeds.isOver || members.count < input.members.count
        let synced: [MemberIdentity] = members.map(\.identity).filter { self.peers[$0]?.status?.isSynced == true }
        func rank(_ member: MemberIdentity) -> (Int, UInt64) {
            (self.peers[member]?.failedCopyCount ?? 0, member.epoch)
        }
        if let best = synced.min(by: { rank($0) < rank($1) }) { return .synced(best) }
        guard members.allSatisfy({ self.peers[$0.identity]?.status != nil }),
            !self.hasCopied || !members.isEmpty, isSearchOver || self.hasMetEveryone(input)
        else { return nil }
        return .all(members.map(\.identity))
    }

    /// Records the result of a copy; `input` is the view at its end.
    mutating func copyEnded(from source: Source, isComplete: Bool, _ input: Input) {
        for member in source.members {
            self.peers[member, default: Peer()].isCopied = isComplete
            guard !isComplete else { continue }
            self.peers[member]?.status = nil
            self.peers[member]?.failedCopyCount += 1
        }
        guard isComplete else { return }
        if case .synced = source { self.isFinal = true }
        // A member that appeared during the copy may have the cluster's state.
        self.hasCopied = self.hasCopied || self.isFinal || self.uncopied(input).isEmpty
    }

    /// Stops looking for a better source, and reports the node as synced from now on.
    mutating func giveUp() { (self.isFinal, self.peers) = (true, [:]) }

    /// A node that founded the cluster has its state, unless a seed or a new member may know more.
    private func isSynced(_ input: Input) -> Bool {
        self.isFinal
            || self.hasCopied && self.uncopied(input).isEmpty && (self.wasSynced || !self.hasSilentSeeds(input))
    }

    private func uncopied(_ input: Input) -> [ClusterView.Member] {
        input.members.filter { self.peers[$0.identity]?.isCopied != true }
    }

    /// Whether all members gossip on loopback, have found their seeds and know the same members.
    ///
    /// A node without members cannot tell, because the cluster may yet contact it.
    private func hasMetEveryone(_ input: Input) -> Bool {
        let expected: SyncStatus = SyncStatus(hasFoundAllSeeds: true, membersHash: input.membersHash)
        return input.hasFoundAllSeeds && !input.members.isEmpty
            && input.members.allSatisfy { self.peers[$0.identity]?.status == expected }
    }
}
