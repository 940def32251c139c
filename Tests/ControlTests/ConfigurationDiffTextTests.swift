import Statistics
import Testing

@testable import Control

@Suite struct ConfigurationDiffTextTests {
    @Test func differences_follow_the_members_of_each_configuration() throws {
        var diff = ConfigurationDiff()
        diff.configurations = [.init(name: "A", members: ["a", "b"], isCompared: true)]
        #expect(ReportFormatter.diff(diff) == ["2 members run the same configuration"])
        diff.configurations += [
            .init(name: "B", members: ["c"], isCompared: true), .init(name: "C", members: ["d"], isCompared: false),
        ]
        let values: [ConfigurationDiff.Value] = [
            .init(text: nil, configurations: ["A"]), .init(text: "random", configurations: ["B"]),
        ]
        (diff.differences, diff.unknownMembers, diff.omittedCount) = (
            [.init(key: "pools.a.b", values: values)], ["e"], 2
        )
        #expect(
            ReportFormatter.diff(diff) == [
                "CONFIG   MEMBERS", "A        a, b", "B        c", "C        d (no response, so not compared)",
                "unknown  e", "", "KEY        CONFIG  VALUE", "pools.a.b  A       (not set)",
                "           B       random",
                "... and 2 more",
            ]
        )
        #expect(try JSONDocumentCodec.decode(ConfigurationDiff.self, from: JSONDocumentCodec.encode(diff)) == diff)
    }

    @Test func members_with_unknown_secrets_are_named() throws {
        var diff = ConfigurationDiff()
        diff.configurations = [.init(name: "A", members: ["a", "b"], isCompared: true)]
        diff.membersWithUnknownSecrets = ["b"]
        #expect(ReportFormatter.diff(diff).last?.hasPrefix("secrets were not compared for b; ") == true)
        #expect(try JSONDocumentCodec.decode(ConfigurationDiff.self, from: JSONDocumentCodec.encode(diff)) == diff)
    }

    @Test func a_lost_member_is_named() {
        var diff = ConfigurationDiff()
        (diff.configurations, diff.lostMembers) = ([.init(name: "A", members: ["a"], isCompared: true)], ["b"])
        #expect(ReportFormatter.diff(diff) == ["CONFIG       MEMBERS", "A            a", "unreachable  b"])
    }

    @Test func a_mismatch_that_all_members_report_is_listed_once() {
        var overview = ClusterOverview()
        let problems = [
            NodeProblem(.warning, .configurationMismatch, "a differs"),
            NodeProblem(.warning, .configurationMismatch, "b differs"),
            NodeProblem(.warning, .configurationMismatch, "has different limits", pool: "web"),
        ]
        overview.report.problems = problems + problems
        #expect(overview.findProblems().map(\.text) == ["a differs", "b differs", "web has different limits"])
        #expect(overview.findProblems().map(\.pool) == [nil, nil, "web"])
    }
}
