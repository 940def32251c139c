import Gossip
import TestTraits
import Testing

@testable import Cluster

@Suite("Gossip log messages", .gossip)
struct GossipLogEventTests {
    @Test("an exceeded limit and a wrong clock are logged with a remedy")
    func remedies() throws {
        let recorder = ClusterLogRecorder()
        GossipLogEvent.limitReached(.nameLength).log(to: recorder.logger)
        GossipLogEvent.clockSkew(member: "lb-2").log(to: recorder.logger)
        let lines = recorder.lines
        try #require(lines.count == 2)
        #expect(lines[0].contains("limit=pool or backend name length remedy=shorten"))
        #expect(lines[1].contains("member=lb-2 remedy=synchronize"))
        #expect(!lines[1].contains("dropped"))
    }
}
