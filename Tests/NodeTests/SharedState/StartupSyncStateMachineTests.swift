import Cluster
import Gossip
import Testing

@testable import Node

@Suite struct StartupSyncStateMachineTests {
    /// A starting node whose clock reads 100 s.
    private struct Joiner {
        var machine = StartupSyncStateMachine()
        var input = StartupSyncStateMachine.Input(local: id("local"), members: [], seeds: SeedSearch())
        var now = Duration.zero

        static func id(_ name: String) -> MemberIdentity { .init(name: name, epoch: 100_000) }

        mutating func add(_ name: String, version: UInt8? = GossipProtocolVersion.current, isReady: Bool = false) throws
        {
            self.input.members.append(
                ClusterView.Member(
                    identity: Self.id(name),
                    state: .alive,
                    address: try #require(PeerAddress(bytes: [10, 0, 0, 1], port: 1)),
                    metadata: MemberMetadata(host: name, isReady: isReady),
                    protocolNumber: version
                )
            )
        }

        mutating func findAllSeeds() { (self.input.seeds.hasFoundAll, self.input.seeds.hasSilentSeeds) = (true, false) }

        /// Queries the members, of which those without a status stay silent, and returns the source.
        mutating func ask(_ statuses: [String: SyncStatus] = [:]) -> StartupSyncStateMachine.Source? {
            self.now += .seconds(1)
            for member in self.machine.startQueries(self.input, now: self.now) {
                self.machine.queryEnded(to: member, status: statuses[member.name], now: self.now)
            }
            return self.machine.source(self.input)
        }

        var isSynced: Bool { self.machine.status(self.input).isSynced }
    }

    private let starting = SyncStatus(hasSilentSeeds: true)
    private let synced = SyncStatus(isSynced: true)

    @Test("a starting member is no source, and a synced one is even if it is unready")
    func findsSource() throws {
        var node = Joiner()
        try node.add("new")
        #expect(node.ask(["new": self.starting]) == nil)
        try node.add("drained")
        #expect(node.ask(["new": self.starting, "drained": self.synced]) == .synced(Joiner.id("drained")))
        #expect(!node.isSynced)
        node.machine.copyEnded(from: .synced(Joiner.id("drained")), isComplete: true, node.input)
        #expect(node.isSynced && node.machine.isFinal)
    }

    @Test("after the wait, a node copies from all members, is not synced, and copies again when its seed responds")
    func givesUp() throws {
        var node = Joiner()
        try node.add("new")
        node.input.seeds.isOver = true
        #expect(node.ask() == nil, "a live member that does not respond may have the state")
        #expect(node.ask(["new": self.starting]) == .all([Joiner.id("new")]))
        node.machine.copyEnded(from: .all([Joiner.id("new")]), isComplete: true, node.input)
        #expect(node.machine.hasCopied && !node.isSynced && node.ask() == nil)
        node.findAllSeeds()
        #expect(!node.isSynced, "the other member's seed is still silent")
        try node.add("old")
        #expect(node.ask(["old": self.synced]) == .synced(Joiner.id("old")))
    }

    @Test("nodes on loopback that have all found their seeds and know the same members do not wait")
    func coldStart() throws {
        var node = Joiner()
        node.input.seeds.isLoopbackOnly = true
        node.findAllSeeds()
        #expect(node.ask() == nil, "the cluster may yet contact a node without seeds")
        try node.add("new")
        let hash = node.input.membersHash
        #expect(node.ask(["new": SyncStatus(hasFoundAllSeeds: false, membersHash: hash)]) == nil)
        #expect(node.ask(["new": SyncStatus(hasFoundAllSeeds: true, membersHash: hash &+ 1)]) == nil)
        #expect(node.ask(["new": SyncStatus(hasFoundAllSeeds: true, membersHash: hash)]) == .all([Joiner.id("new")]))
        node.machine.copyEnded(from: .all([Joiner.id("new")]), isComplete: true, node.input)
        #expect(node.isSynced)
        try node.add("restarted")
        #expect(!node.isSynced, "a member that appears later may have more on its disk")
    }

    @Test("seeds that restart together wait for the members that are not seeds")
    func returningSeeds() throws {
        var node = Joiner()
        node.findAllSeeds()
        try node.add("sibling")
        let sibling = SyncStatus(hasFoundAllSeeds: true, membersHash: node.input.membersHash)
        #expect(node.ask(["sibling": sibling]) == nil)
        #expect(!node.machine.status(node.input).hasFoundAllSeeds)
        try node.add("running")
        #expect(node.ask(["sibling": sibling, "running": self.synced]) == .synced(Joiner.id("running")))
    }

    @Test("a node waits for a member that appears while it copies from starting ones", arguments: [true, false])
    func memberAppearsDuringCopy(isSynced: Bool) throws {
        var node = Joiner()
        node.input.seeds.isLoopbackOnly = true
        node.findAllSeeds()
        try node.add("sibling")
        let first = node.ask(["sibling": SyncStatus(hasFoundAllSeeds: true, membersHash: node.input.membersHash)])
        try node.add("late")
        node.machine.copyEnded(from: try #require(first), isComplete: true, node.input)
        #expect(!node.machine.hasCopied && node.ask() == nil)
        let second = node.ask(["late": SyncStatus(isSynced: isSynced)])
        node.machine.copyEnded(from: try #require(second), isComplete: true, node.input)
        #expect(node.machine.hasCopied && second?.members == [Joiner.id("late")])
    }

    @Test("a founder stays synced when a joiner has a silent seed, or when one of its own seeds goes away")
    func founder() throws {
        var node = Joiner()
        node.findAllSeeds()
        node.machine.copyEnded(from: .all([]), isComplete: true, node.input)
        #expect(node.ask() == nil && node.isSynced)
        node.input.seeds = SeedSearch()
        #expect(node.isSynced)
        try node.add("joiner")
        let source = node.ask(["joiner": self.starting])
        #expect(!node.isSynced, "the joiner may have more on its disk")
        node.machine.copyEnded(from: try #require(source), isComplete: true, node.input)
        #expect(node.isSynced)
    }

    @Test("nodes that started without a seed are synced once it has joined them")
    func lateSeed() throws {
        var node = Joiner()
        try node.add("early")
        node.input.seeds.isOver = true
        let waiting = SyncStatus(hasSilentSeeds: true, membersHash: node.input.membersHash)
        let first = node.ask(["early": waiting])
        node.machine.copyEnded(from: try #require(first), isComplete: true, node.input)
        #expect(node.machine.startQueries(node.input, now: node.now + .seconds(1)).isEmpty)
        try node.add("late")
        node.findAllSeeds()
        let second = node.ask(["late": SyncStatus()])
        node.machine.copyEnded(from: try #require(second), isComplete: true, node.input)
        #expect(!node.isSynced, "a lost query says nothing about the other member's seeds")
        #expect(node.ask(["early": SyncStatus()]) == nil && node.isSynced)
    }

    @Test("a member is awaited until it announces its version, and is then a source")
    func unannouncedMember() throws {
        var node = Joiner()
        node.input.seeds.isOver = true
        try node.add("running", version: nil, isReady: true)
        #expect(node.ask(["running": self.synced]) == nil)
        node.input.members[0].protocolNumber = GossipProtocolVersion.current
        #expect(node.ask(["running": self.synced]) == .synced(Joiner.id("running")))
    }

    @Test("a node neither founds a cluster nor copies while an outdated member is live")
    func outdatedMember() throws {
        var node = Joiner()
        (node.input.seeds.isOver, node.input.hasOutdatedMembers) = (true, true)
        #expect(node.ask() == nil)
        try node.add("running")
        #expect(node.ask(["running": self.synced]) == nil)
        node.input.hasOutdatedMembers = false
        #expect(node.ask(["running": self.synced]) == .synced(Joiner.id("running")))
    }

    @Test("a source that fails gives way to another")
    func failedCopy() throws {
        var node = Joiner()
        for name in ["a", "b"] { try node.add(name) }
        let statuses = ["a": self.synced, "b": self.synced]
        let first = node.ask(statuses)
        node.machine.copyEnded(from: try #require(first), isComplete: false, node.input)
        let second = node.ask(statuses)
        #expect(second != nil && second != first && !node.machine.hasCopied)
    }

    @Test("in a large cluster, a node queries a few ready members")
    func largeCluster() throws {
        var node = Joiner()
        for index in 0..<1_000 { try node.add("\(index)", isReady: index >= 900) }
        let queried = node.machine.startQueries(node.input, now: .seconds(1))
        #expect(queried.count == 8 && queried.allSatisfy { Int($0.name) ?? 0 >= 900 })
        #expect(node.machine.startQueries(node.input, now: .seconds(1)).isEmpty)
    }

    @Test("only a member that was ready until it drained has left in good health")
    func departures() throws {
        var node = Joiner()
        for name in ["healthy", "unready", "crashed", "sibling"] { try node.add(name, isReady: name != "unready") }
        var view = ClusterView(localIdentity: node.input.local, members: node.input.members, overrides: [])
        let rpc = MemberRPC(node: "local", hasClusterKey: true)
        rpc.updateMembers(from: view)
        for index in view.members.indices {
            view.members[index].state = index == 2 ? .dead : .left
            (view.members[index].metadata.isReady, view.members[index].metadata.isDraining) = (false, true)
        }
        view.members[3].metadata.host = "crashed"
        rpc.updateMembers(from: view)
        #expect(rpc.hostsByDepartedMember == ["healthy": "healthy"])
    }
}
