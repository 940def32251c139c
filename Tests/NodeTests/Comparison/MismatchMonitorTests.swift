import ApusConfiguration
import Statistics
import Testing

@testable import Harness
@testable import Node

@Suite struct MismatchMonitorTests {
    /// Runs a monitor over members that are written as `NAME`, or `HOST-INSTANCE`, each with its pool.
    private struct Script {
        var monitor = MismatchMonitor()

        mutating func problems(at seconds: Int, _ pools: [String: String], isInRollout: Bool = false) throws -> [String]
        {
            let members = try pools.sorted { $0.key < $1.key }.map { name, pool in
                let summary = ConfigurationSummary(
                    try configuration("listeners: {web: {address: '0.0.0.0:80', pool: web}}\npools: {web: \(pool)}")
                )
                if !monitor.hasLimits(of: summary.digest) { monitor.recordLimits(of: summary) }
                let parts = name.split(separator: "-")
                let instance = parts.last.flatMap { UInt16($0) } ?? 0
                return MismatchMonitor.Member(
                    name: name,
                    host: "\(parts[0])",
                    instance: instance,
                    digest: summary.digest
                )
            }
            return monitor.update(members, isInRollout: isInRollout, drainTime: .seconds(35), now: .seconds(seconds))
                .map { [$0.pool, $0.text].compactMap(\.self).joined(separator: " ") }
        }
    }

    private static func pool(_ address: String = "10.0.0.1:80", limit: Int) -> String {
        "{backends: [{name: app, address: '\(address)', max_connections: \(limit)}]}"
    }

    private let old = Self.pool(limit: 10)
    private let new = Self.pool(limit: 20)
    private let plain = "{backends: [10.0.0.1:80]}"
    private let random = "{backends: [10.0.0.1:80], algorithm: random}"

    @Test func instances_that_keep_differing_are_a_problem_until_they_agree() throws {
        var script = Script()
        let members = ["a-1": random, "a-2": plain, "b-1": plain, "b-2": plain]
        #expect(try script.problems(at: 0, members) + script.problems(at: 64, members) == [])
        #expect(
            try script.problems(at: 65, members) == [
                "the instances of a run different configurations; see apus diff, and run apus reload there"
            ]
        )
        #expect(try script.problems(at: 70, members.merging(["a-2": random]) { $1 }) == [])
        #expect(try script.problems(at: 75, members) == [])
    }

    @Test(arguments: [([1, 2], 1), ([1, nil, 2], 1), ([1, 1], 0), ([1, nil], 0)] as [([UInt64?], Int)])
    func only_known_secrets_that_differ_on_one_host_are_a_problem(secrets: [UInt64?], count: Int) {
        var members = secrets.enumerated().map {
            MismatchMonitor.Member(name: "a-\($0)", host: "a", instance: UInt16($0 + 1), digest: 7, secretsDigest: $1)
        }
        members.append(.init(name: "b-1", host: "b", instance: 1, digest: 7, secretsDigest: 3))
        var monitor = MismatchMonitor()
        #expect(monitor.update(members, isInRollout: false, drainTime: .zero, now: .zero).isEmpty)
        #expect(monitor.update(members, isInRollout: false, drainTime: .zero, now: .seconds(30)).count == count)
    }

    @Test func different_limits_for_one_backend_are_a_problem() throws {
        var script = Script()
        let members = ["a": old, "b": old, "c": plain]
        #expect(try script.problems(at: 0, members) + script.problems(at: 334, members) == [])
        #expect(
            try script.problems(at: 335, members) == [
                "web has different max_connections for 10.0.0.1:80 (10 at a and 1 more, none at c); see apus diff"
            ]
        )
    }

    @Test(arguments: [
        ["a-1": pool("10.0.0.1:80", limit: 10), "b-1": pool("10.0.0.2:80", limit: 20)],
        ["a-1": pool("127.0.0.1:81", limit: 10), "a-2": pool("127.0.0.1:81", limit: 20)],
        [
            "a-1": pool("unix:/run/a.sock", limit: 10),
            "b-1": "{algorithm: random, backends: [{address: 'unix:/run/a.sock', max_connections: 20}]}",
        ],
        ["a-x": "{backends: [10.0.0.1:80]}", "a-y": "{backends: [10.0.0.2:80]}"],
    ])
    func intended_differences_are_none(members: [String: String]) throws {
        var script = Script()
        #expect(try script.problems(at: 0, members) + script.problems(at: 86_400, members) == [])
    }

    @Test func a_rolling_change_is_a_problem_only_if_it_stalls() throws {
        var script = Script()
        var members = ["a": old, "b": old, "c": old, "d": old]
        for (step, name) in ["a", "b", "c"].enumerated() {
            members[name] = new
            #expect(try script.problems(at: step * 300, members) + script.problems(at: step * 300 + 299, members) == [])
        }
        #expect(try script.problems(at: 935, members).count == 1)
    }

    @Test func members_that_come_and_go_do_not_hide_a_mismatch() throws {
        var script = Script()
        for step in 0..<4 {
            let extra = step.isMultiple(of: 2) ? [:] : ["c": old]
            #expect(try script.problems(at: step * 100, extra.merging(["a": old, "b": new]) { $1 }) == [])
        }
        #expect(try script.problems(at: 400, ["a": old, "b": new]).count == 1)
    }

    @Test func a_rollout_may_take_any_time() throws {
        var script = Script()
        let members = ["a": old, "b": new]
        for seconds in [0, 3_600] { #expect(try script.problems(at: seconds, members, isInRollout: true) == []) }
        #expect(try script.problems(at: 3_900, members) == [])
        #expect(try script.problems(at: 3_935, members).count == 1)
    }

    @Test func limits_of_configurations_that_nobody_runs_are_dropped() {
        var (monitor, summary) = (MismatchMonitor(), ConfigurationSummary())
        summary.digest = 1
        monitor.recordLimits(of: summary)
        _ = monitor.update([], isInRollout: false, drainTime: .zero, now: .zero)
        #expect(!monitor.hasLimits(of: 1))
    }
}
