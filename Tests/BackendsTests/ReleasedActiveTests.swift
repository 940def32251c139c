import Base
import TestSupport
import Testing

@testable import Health

@Suite("Active backend reports of the previous release") struct ReleasedActiveTests {
    private static var sample: ActiveReport {
        let (a, b) = (ActiveTarget(name: "a", server: "10.0.0.1:1"), ActiveTarget(name: "b", server: "10.0.0.2:1"))
        let first = ActiveChoice(a, replacing: nil, reason: .initial, decider: "lb-1", unixMilliseconds: 1 << 40)
        var entry = ActiveReport.Entry()
        (entry.pool, entry.isClear, entry.votes) = ("db", true, [.init(a, .down), .init(b, .up)])
        entry.choice = ActiveChoice(b, replacing: first, reason: .drained, decider: "lb-2", unixMilliseconds: 1 << 41)
        (entry.signature, entry.formerNames, entry.failsBack) = (1 << 63, ["database"], true)
        (entry.quorum, entry.claim, entry.isFenced) = (2, "10.0.0.2:1", true)
        entry.side = .init(partners: ["lb-2"], since: 1 << 40, isServing: true, hostCount: 2)
        entry.hosts.names = ["h", "i"]
        entry.hosts.size = 2
        entry.isReturning = true
        var report = ActiveReport()
        (report.sender, report.sequence, report.entries) = (.init(name: "lb-1", epoch: 1 << 40), 300, [entry, .init()])
        (report.host, report.isVoter, report.missing, report.confirmed) = ("h", true, ["lb-3"], ["db"])
        report.relayed = [.init(bytes: [1, 2], ageMilliseconds: 300)]
        return report
    }

    @Test("a recorded report keeps its meaning")
    func reading() throws {
        let release = Release.previous
        let file = "packets/active-report.txt"
        try release.record([BinaryPacker.encode(Self.sample).map { "\($0)" }.joined(separator: " ")], in: file)
        let bytes = try release.text(of: file).split(whereSeparator: \.isWhitespace).compactMap { UInt8($0) }
        let report = try #require(BinaryPacker.decode(ActiveReport.self, in: bytes))
        let lines = ValueSnapshot.lines(of: report, at: "report")
        #expect(try release.missing(in: "packets/active-meaning.txt", from: lines) == [])
    }
}
