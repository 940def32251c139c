import Testing

@testable import Gossip

/// Application-level queries, which are opaque to gossip.
@Suite struct PeerQueryTests {
    @Test func request_and_response_are_distinguished() {
        let settings = GossipSettings()
        let question = PeerQuery.payload(request: [1, 2, 3], settings: settings)
        #expect(PeerQuery.request(in: question) == [1, 2, 3] && PeerQuery.response(in: question) == nil)
        let response = PeerQuery.payload(response: [], settings: settings)
        #expect(response.flatMap { PeerQuery.response(in: $0) } == [])
        #expect(PeerQuery.request(in: []) == nil && PeerQuery.request(in: [1, 23, 9, 0]) == nil)
        #expect(PeerQuery.payload(response: [UInt8](repeating: 0, count: 4 << 20), settings: settings) == nil)
    }

    /// Older releases behave the same way, since they skip the unknown message kind.
    @Test func gossip_machine_ignores_peer_queries() {
        var harness = GossipHarness.running(1)
        let question = PeerQuery.payload(request: [1], settings: GossipSettings())
        let moment = GossipTime(monotonic: harness.machine.time, wallMilliseconds: harness.machine.wallMilliseconds)
        let (response, effects) = harness.machine.respond(
            now: moment,
            request: question,
            sender: GossipHarness.identity(1)
        )
        #expect(response == nil)
        #expect(!effects.contains { if case .log = $0 { true } else { false } })
    }
}
