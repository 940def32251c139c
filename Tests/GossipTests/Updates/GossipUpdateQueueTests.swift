import Testing

@testable import Gossip

@Suite struct GossipUpdateQueueTests {
    private func message(_ sequence: UInt64) -> [UInt8] {
        GossipStateMachine.encodeMessage { $0.writeProbeResponse(.ack, sequence: sequence) }
    }

    private func fill(_ queue: inout GossipUpdateQueue, limit: Int = 4, maxBytes: Int = 1_100) -> [UInt64] {
        var writer = PayloadWriter(maxBytes: maxBytes)
        queue.writeUpdates(to: &writer, retransmitLimit: limit)
        return DecodedGossipMessage.all(writer.bytes).compactMap(\.ack)
    }

    @Test func update_is_sent_up_to_the_retransmit_limit() {
        var queue = GossipUpdateQueue()
        queue.add(message(1), priority: .membership, subjectHash: 1)
        for _ in 0..<4 { #expect(fill(&queue) == [1]) }
        #expect(queue.isEmpty)
    }

    @Test func newer_update_replaces_older_and_resets_the_count() {
        var queue = GossipUpdateQueue()
        queue.add(message(1), priority: .membership, subjectHash: 1)
        _ = fill(&queue)
        queue.add(message(2), priority: .membership, subjectHash: 1)
        for _ in 0..<4 { #expect(fill(&queue) == [2]) }
        #expect(queue.isEmpty)
    }

    @Test func accusations_coexist_until_superseded() {
        var queue = GossipUpdateQueue()
        queue.add(message(1), priority: .membership, subjectHash: 1)
        queue.add(message(2), priority: .membership, subjectHash: 1, variant: 7)
        queue.add(message(3), priority: .membership, subjectHash: 1, variant: 8)
        #expect(Set(fill(&queue)) == [2, 3])
        queue.add(message(4), priority: .membership, subjectHash: 1)
        #expect(fill(&queue) == [4])
    }

    @Test func updates_are_ordered_by_priority_then_fewest_sends() {
        var queue = GossipUpdateQueue()
        queue.add(message(1), priority: .backendOverride, subjectHash: 1)
        queue.add(message(2), priority: .membership, subjectHash: 1)
        queue.add(message(3), priority: .membership, subjectHash: 2)
        // Room for two.
        #expect(fill(&queue, maxBytes: 7) == [3, 2])
        queue.add(message(4), priority: .membership, subjectHash: 3)
        #expect(fill(&queue, maxBytes: 7) == [4, 3])
        #expect(fill(&queue, maxBytes: 4) == [4])
        #expect(fill(&queue).count == 4)
    }

    @Test func the_queue_is_bounded_and_lets_go_of_the_least_important() {
        var queue = GossipUpdateQueue()
        for index in 0..<600 { queue.add(message(7), priority: .membership, subjectHash: UInt64(index)) }
        for index in 0..<600 { queue.add(message(8), priority: .backendOverride, subjectHash: UInt64(index)) }
        #expect(queue.count == 512)
        for index in 0..<600 { queue.add(message(9), priority: .membership, subjectHash: UInt64(index)) }
        #expect(queue.count == 512)
        #expect(Set(fill(&queue, maxBytes: 1_000)).isSubset(of: [7, 9]))
    }

    @Test(arguments: [(1, 4), (9, 8), (98, 8), (99, 12), (500, 12)])
    func the_limit_is_four_times_the_logarithm(others: Int, limit: Int) {
        let harness = GossipHarness.running(others)
        #expect(harness.machine.retransmitLimit == limit)
        #expect(Logarithm.ceilLog10(1) == 0 && Logarithm.ceilLog10(11) == 2)
    }

    @Test func updates_go_to_a_few_random_members_each_round() {
        var harness = GossipHarness.running(20)
        harness.advance(.seconds(1))
        harness.deliver(1) { $0.writeMember(GossipHarness.record(2, .left, 1)) }
        harness.recorded = []
        harness.advance(.milliseconds(90))
        let word = DecodedGossipMessage.member(GossipHarness.record(2, .left, 1))
        var targets: Set<PeerAddress> = []
        for _ in 0..<20 {
            for case .send(let payload, let address) in harness.recorded
            where DecodedGossipMessage.all(payload).contains(word) {
                targets.insert(address)
            }
            harness.advance(.milliseconds(100))
        }
        // Exclude the ping to the member itself.
        let times = harness.recorded.messages.count { $0 == word } - harness.recorded.sent(to: 2).count { $0 == word }
        #expect(times == 8)
        #expect(targets.count >= 4)
    }
}
