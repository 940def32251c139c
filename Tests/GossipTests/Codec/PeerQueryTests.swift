import Testing

@testable import Gossip

/// Application-level queries, which are opaque to gossip.
@Suite struct PeerQueryTests {
    @Test func request_and_response_are_distinguished() {
        let settings = GossipSettings()
        let query = PeerQuery.encode(request: [1, 2, 3], settings: settings)
        #expect(PeerQuery.decodeRequest(from: query) == [1, 2, 3] && PeerQuery.decodeResponse(from: query) == nil)
        let response = PeerQuery.encode(response: [], settings: settings)
        #expect(response.flatMap { PeerQuery.decodeResponse(from: $0) } == [])
        #expect(PeerQuery.decodeRequest(from: []) == nil && PeerQuery.decodeRequest(from: [1, 23, 9, 0]) == nil)
        #expect(PeerQuery.encode(response: [UInt8](repeating: 0, count: 4 << 20), settings: settings) == nil)
    }

    @Test(arguments: [PeerQuery.ID(slot: 0, number: 1), PeerQuery.ID(slot: 255, number: .max)])
    func id_leaves_the_request_unchanged(id: PeerQuery.ID) {
        let query = PeerQuery.encode(request: [30, 2, 1, 1], settings: GossipSettings())
        let payload = PeerQuery.adding(id, to: query)
        #expect(PeerQuery.decodeID(from: query) == nil && PeerQuery.decodeID(from: payload) == id)
        #expect(PeerQuery.decodeRequest(from: payload) == [30, 2, 1, 1])
        #expect(PeerQuery.decodeID(from: Array(payload.dropLast())) == nil)
    }

    @Test func id_keeps_its_wire_format() {
        #expect(PeerQuery.adding(.init(slot: 3, number: 300), to: [1, 23, 1, 9]) == [1, 23, 1, 9, 30, 3, 3, 0xAC, 2])
    }

    @Test func gossip_machine_ignores_peer_queries() {
        var harness = GossipHarness.running(1)
        let query = PeerQuery.encode(request: [1], settings: GossipSettings())
        let moment = GossipTime(monotonic: harness.machine.time, wallMilliseconds: harness.machine.wallMilliseconds)
        let (response, effects) = harness.machine.respond(
            now: moment,
            request: query,
            sender: GossipHarness.identity(1)
        )
        #expect(response == nil)
        #expect(!effects.contains { if case .log = $0 { true } else { false } })
    }
}
