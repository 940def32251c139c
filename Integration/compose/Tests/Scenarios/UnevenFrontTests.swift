import Foundation
import Scene
import Testing

extension Scenarios {
    /// One host gets 80 % of the connections: the backends' load stays even, more so than without the cluster.
    @Test(.scenario(.unevenFront), .enabled(if: ScenarioName.unevenFront.isChosen), .timeLimit(.minutes(4)))
    func unevenFront() async throws {
        let scenario = Scenario.current
        try await Front.setWeights([80, 10, 10])
        let with = try await Self.measure("as a cluster", scenario)
        try await Self.configure(without: "cluster")
        let without = try await Self.measure("each node by itself", scenario)
        let gain = String(format: "%.0f %%", (1 - (with.unevenness - 1) / (without.unevenness - 1)) * 100)
        scenario.figure("the cluster takes \(gain) of the unevenness away")
        // The measured ratios are 0.68 to 0.82, and two measurements of the same differ by a few per cent.
        scenario.expect(with.unevenness < 0.92 * without.unevenness, "clustering did not even out the load")
        scenario.expect(with.late < without.late, "the cluster's p99 is no lower")
    }

    private struct Measured {
        /// The ratio of the busiest worker's in-flight count to the mean, averaged over time.
        var unevenness: Double
        /// The 99th percentile in milliseconds.
        var late: Double
    }

    /// Measures 24 workers that take 200 ms for a request and are busy for 60 % of the time.
    private static func measure(_ what: String, _ scenario: Scenario) async throws -> Measured {
        try await together(Backend.programs) { try await $0.tell("ok", work: .milliseconds(200)) }
        let options = ["paths=/work", "renew=1"]
        let load = try await Load.start(rate: 72, options)
        try await load.wait(forMore: 72)
        try await together(Backend.programs) { try await $0.forget() }
        let begin = Date()
        try await load.wait(forMore: 72 * 14)
        let samples = try await together(Backend.programs) { try await $0.samples() }
        let result = try await load.stop().between(begin)
        let unevenness = Self.unevenness(samples)
        let share =
            Double(result.requests.count { $0.peer == ApusHost.first.backendsAddress })
            / Double(max(1, result.requests.count))
        let measured = Measured(unevenness: unevenness, late: result.percentile(0.99))
        scenario.figure(
            "\(what): max/mean in flight \(String(format: "%.2f", unevenness)), p50 \(Int(result.percentile(0.5))) ms, "
                + "p99 \(Int(measured.late)) ms, host1 served \(percent(share))"
        )
        scenario.expect(result.failures.isEmpty, "\(what): \(result.failureText)")
        scenario.expect(abs(share - 0.8) < 0.1, "\(what): host1 served \(percent(share)), not 80 %")
        return measured
    }

    private static func unevenness(_ samples: [[Int: [Int]]]) -> Double {
        let times = Set(samples.flatMap(\.keys))
        let ratios = times.map { time in
            let counts = samples.flatMap { $0[time] ?? Array(repeating: 0, count: 6) }
            return Double((counts.max() ?? 0) * counts.count) / Double(max(1, counts.reduce(0, +)))
        }
        return ratios.reduce(0, +) / Double(max(1, ratios.count))
    }

    /// Restarts all nodes with a configuration that lacks a section.
    static func configure(without section: String) async throws {
        try await together(ApusHost.all) { host in
            try await host.shell(
                """
                set -e; sed '/^\(section):/,/^$/d' /opt/scene/apus.yaml >/etc/apus/apus.yaml; apus check
                systemctl restart apus@1 apus@2
                """
            )
        }
        try await eventually("all nodes are ready and HAProxy uses them", within: .seconds(30)) {
            let ready = try await together(Instance.all) { await $0.isReady() }
            return try await Front.up().count == 3 && ready.allSatisfy { $0 }
        }
    }
}
