import Base
import Statistics
import Testing

@Suite struct NodeProblemTests {
    /// The fields of a report as 0.4.0 packs them.
    private struct OlderReport: BinaryPackable {
        var reloadFailures: [ConfigurationSourceDiagnostic] = []

        mutating func pack(_ packer: inout BinaryPacker) {
            var report = NodeReport()
            report.traffic.pack(&packer)
            packer.packList(&report.pools)
            packer.packList(&report.listeners)
            packer.packList(&report.certificates)
            packer.packList(&report.recentLogMessages)
            packer.packList(&report.sourceDiagnostics)
            packer.packList(&reloadFailures)
            packer.packOptional(&report.cache)
        }
    }

    @Test func older_members_still_exchange_failed_reloads() throws {
        let reload = NodeProblem(kind: "reload", level: "warning", text: "rejected the last reload")
        var report = NodeReport()
        report.problems = [NodeProblem(kind: "overloaded", level: "error", text: "is full", pool: "api"), reload]
        let bytes = BinaryPacker.encode(report)
        #expect(BinaryPacker.decode(NodeReport.self, in: bytes) == report)
        let older = try #require(BinaryPacker.decode(OlderReport.self, in: bytes))
        #expect(older.reloadFailures.map(\.text) == [reload.text])
        #expect(BinaryPacker.decode(NodeReport.self, in: BinaryPacker.encode(older))?.problems == [reload])
    }
}
