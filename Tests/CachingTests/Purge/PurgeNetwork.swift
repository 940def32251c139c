import Base

@testable import Caching

/// Runs purge state machines on a virtual network, in steps of 50 ms.
final class PurgeNetwork {
    final class Node {
        let name: String
        let epoch: UInt64
        var machine: PurgeStateMachine
        var side = 0
        var resets = 0
        /// The purged pages that this node would still serve.
        var outdated: Set<PurgeKey> = []

        init(_ name: String, epoch: UInt64, limits: PurgeStateMachine.Limits) {
            (self.name, self.epoch, machine) = (name, epoch, PurgeStateMachine(sender: epoch, limits: limits))
        }

        func apply(_ effect: PurgeStateMachine.Effect) {
            if effect.resetsCache { resets += 1 }
            if effect.resetsCache || effect.keys.contains(.all) { outdated = [] }
            outdated.subtract(effect.keys)
        }
    }

    private(set) var nodes: [Node] = []
    private(set) var calls = 0
    /// How often a node counted as confirmed while it still had the page.
    private(set) var falseConfirmations = 0
    private(set) var waiting: [(node: Node, key: PurgeKey, count: UInt64)] = []
    var random: SeededRandomGenerator
    /// The share of messages that are lost, and of those that arrive after their call has timed out.
    var loss = 0.0
    private let limits: PurgeStateMachine.Limits
    private var step = 0
    private var serial: UInt64 = 0
    private var events: [Int: [() -> Void]] = [:]
    private var now: Duration { .milliseconds(50 * step) }

    init(size: Int = 3, seed: UInt64 = 1, limits: PurgeStateMachine.Limits = .init()) {
        (self.limits, random) = (limits, SeededRandomGenerator(seed: seed))
        nodes = (0..<size).map(makeNode)
        gossip()
    }

    private func makeNode(_ index: Int) -> Node {
        serial += 1
        return Node("n\(index)", epoch: serial, limits: limits)
    }

    /// Tells the nodes of restarts and partitions, which they do not notice by themselves.
    func gossip() { for node in nodes { gossip(to: node, about: nodes) } }

    func gossip(to node: Node, about others: [Node]) {
        node.machine.setMembers(
            others.map { .init(name: $0.name, epoch: $0.epoch, isLive: $0.side == node.side, mayCache: true) },
            localName: node.name
        )
    }

    func restart(_ index: Int) {
        waiting.removeAll { $0.node === nodes[index] }
        nodes[index] = makeNode(index)
        gossip(to: nodes[index], about: nodes)
    }

    /// Purges new pages, which all nodes have cached.
    func purge(at index: Int, count: Int = 1) {
        let keys = (1...count).map { PurgeKey(rawValue: serial + UInt64($0)) }
        serial += UInt64(count)
        for node in nodes where node !== nodes[index] { node.outdated.formUnion(keys) }
        nodes[index].machine.publish(keys)
        waiting.append((nodes[index], keys[count - 1], nodes[index].machine.localCount))
    }

    func run(seconds: Double) {
        for _ in 0..<Int(seconds * 20) {
            step += 1
            for event in events.removeValue(forKey: step) ?? [] { event() }
            for node in nodes {
                for (name, request) in node.machine.startCalls(now: now) { call(from: node, to: name, request) }
            }
        }
    }

    private func call(from node: Node, to name: String, _ request: PurgeMessage) {
        calls += 1
        func chance() -> Bool { Double.random(in: 0..<1, using: &random) < loss }
        func copy(_ message: PurgeMessage) -> PurgeMessage {
            BinaryPacker.decode(PurgeMessage.self, in: BinaryPacker.encode(message)) ?? PurgeMessage()
        }
        let deliver = { [unowned self] () -> PurgeMessage? in
            guard let peer = nodes.first(where: { $0.name == name && $0.side == node.side }) else { return nil }
            let (response, effect) = peer.machine.respond(to: copy(request))
            peer.apply(effect)
            return copy(response)
        }
        var response = chance() ? nil : deliver()
        if response == nil, chance() { events[step + 60, default: []].append { _ = deliver() } }
        if chance() { response = nil }
        events[step + (response == nil ? 16 : chance() ? 10 : 1), default: []].append { [unowned self] in
            node.apply(node.machine.finishCall(to: name, response: response, now: now))
            checkConfirmations(at: node)
        }
    }

    private func checkConfirmations(at node: Node) {
        waiting.removeAll { purge in
            guard purge.node === node else { return false }
            let missing = node.machine.unconfirmedMembers(count: purge.count)
            falseConfirmations += nodes.count { !missing.contains($0.name) && $0.outdated.contains(purge.key) }
            return missing.isEmpty
        }
    }
}
