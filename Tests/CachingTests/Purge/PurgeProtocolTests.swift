import Base
import Glibc
import Testing

@testable import Caching

@Suite struct PurgeProtocolTests {
    private static let seedCount = getenv("APUS_SIMULATION_SEEDS").flatMap { UInt64(String(cString: $0)) } ?? 12

    private var small: PurgeStateMachine.Limits {
        var limits = PurgeStateMachine.Limits()
        (limits.keysInLog, limits.keysPerMessage, limits.senders) = (20, 4, 6)
        return limits
    }

    @Test(arguments: 1...seedCount) func confirmationsAreTrueUnderRandomFaults(seed: UInt64) {
        let hasGaps = seed.isMultiple(of: 2)
        let network = PurgeNetwork(size: 3 + Int(seed % 3), seed: seed, limits: hasGaps ? small : .init())
        func draw(_ count: Int) -> Int { Int.random(in: 0..<count, using: &network.random) }
        for _ in 0..<100 {
            let index = draw(network.nodes.count)
            switch draw(10) {
            case 0: network.restart(index)
            case 1: network.nodes[index].side = draw(2)
            case 2: network.loss = Double(draw(4)) / 10
            case 3: network.gossip()
            default: network.purge(at: index, count: 1 + draw(9))
            }
            network.run(seconds: Double(draw(10)) / 20)
        }
        for node in network.nodes { node.side = 0 }
        network.loss = 0
        network.gossip()
        network.run(seconds: 3)
        #expect(network.falseConfirmations == 0 && network.waiting.isEmpty)
        network.run(seconds: 25)
        let states = network.nodes.map { Set($0.machine.log.positions.map { [$0.sender, $0.count] }) }
        #expect(Set(states).count == 1)
        #expect(hasGaps || network.nodes.allSatisfy { $0.resets == 0 })
    }

    @Test(arguments: [20, 21]) func anAbsentNodeCatchesUpWithoutTheSender(missed: Int) {
        let network = PurgeNetwork(limits: small)
        network.nodes[2].side = 1
        for _ in 0..<missed {
            network.purge(at: 0)
            network.run(seconds: 0.1)
        }
        #expect(network.nodes[0].machine.unconfirmedMembers(count: 1) == ["n2"])
        (network.nodes[0].side, network.nodes[2].side) = (1, 0)
        network.run(seconds: 10)
        #expect(network.nodes[2].outdated == [])
        #expect(network.nodes.map(\.resets) == [0, 0, missed - 20])
    }

    @Test func forgettingSendersLosesNoPurge() {
        let network = PurgeNetwork(limits: small)
        network.nodes[2].side = 1
        for _ in 0..<10 {
            network.purge(at: 0)
            network.run(seconds: 1)
            network.restart(0)
        }
        network.nodes[2].side = 0
        network.run(seconds: 15)
        #expect(network.nodes.allSatisfy { $0.outdated.isEmpty && $0.machine.log.senderCount <= 6 })
        #expect(network.nodes.map(\.machine.log.generation) == [1, 1, 1])
    }

    @Test func purgesShareCalls() {
        let network = PurgeNetwork(size: 2)
        for _ in 0..<20 {
            for _ in 0..<5 { network.purge(at: 0) }
            network.run(seconds: 0.05)
        }
        network.run(seconds: 3)
        #expect(network.waiting.isEmpty && network.calls == 21)
    }

    @Test func waitsForAMemberThatOnlyOthersKnow() {
        let network = PurgeNetwork()
        network.gossip(to: network.nodes[0], about: network.nodes.dropLast())
        network.purge(at: 0)
        network.run(seconds: 1)
        #expect(network.nodes[0].machine.unconfirmedMembers(count: 1) == ["n2"])
        network.gossip()
        network.run(seconds: 1)
        #expect(network.nodes[0].machine.unconfirmedMembers(count: 1) == [])
    }

    @Test func aMemberThatHasLeftIsNeitherCalledNorAwaited() {
        var machine = PurgeStateMachine(sender: 1)
        machine.setMembers([.init(name: "old", epoch: 1, isLive: false, mayCache: false)], localName: "new")
        machine.publish([.all])
        let calls = machine.startCalls(now: .zero)
        #expect(calls.isEmpty && machine.unconfirmedMembers(count: 1) == [])
    }
}
