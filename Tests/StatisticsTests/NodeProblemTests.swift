import Base
import Statistics
import Testing

@Suite struct NodeProblemTests {
    @Test func problems_round_trip() {
        let reload = NodeProblem(kind: "reload", level: "warning", text: "rejected the last reload")
        var report = NodeReport()
        report.problems = [NodeProblem(kind: "overloaded", level: "error", text: "is full", pool: "api"), reload]
        let bytes = BinaryPacker.encode(report)
        #expect(BinaryPacker.decode(NodeReport.self, in: bytes) == report)
    }
}
