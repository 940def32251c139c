import Balancing
import Glibc
import TestTraits
import Testing

/// Compares the project's policy with others in a simulated cluster.
///
/// The small comparison runs with the simulations. `APUS_EVALUATION=full swift test -c release -Xswiftc -enable-testing
/// --filter Evaluation` prints the whole table, in minutes.
@Suite("Evaluation of balancing", .serialized)
struct EvaluationTests {
    private static let isFull = getenv("APUS_EVALUATION").map { strcmp($0, "full") == 0 } ?? false

    @Test("water filling is closer to a perfect central balancer than the baseline policies", .long)
    func small() throws {
        var table = ComparisonTable()
        print(ComparisonTable.head)
        for scenario in BalancingScenario.small {
            table.add(scenario)
            let row = try #require(table.rows.last)
            print(ComparisonTable.line(row))
            let (ratio, spread) = (try #require(row.ratios[.waterFilled]), try #require(row.spreads[.waterFilled]))
            #expect(ratio < (row.ratios[.local] ?? 0), "\(scenario.name)")
            if scenario.meanService > scenario.gossipInterval {
                // Requests that outlast the report interval appear in all counts, so the naive sum does well too.
                #expect(ratio < 1.13, "\(scenario.name)")
                continue
            }
            for policy in [EvaluatedPolicy.sum, .bestOfTwo, .stochastic] {
                #expect(ratio < (row.ratios[policy] ?? 0), "\(scenario.name): \(policy.title)")
                #expect(spread < (row.spreads[policy] ?? 0), "\(scenario.name): \(policy.title)")
            }
            // With different weights a node's own counts lead to the heaviest backends first, which hardly shows in the load for
            // a backend's weight.
            if !scenario.isWeighted { #expect(spread < (row.spreads[.local] ?? 0), "\(scenario.name)") }
        }
        print(table.summary)
        let mean = table.geometricMean(.waterFilled)
        #expect(mean < 1.15)
        // Compared to nodes that only know their own counts, it at least halves the distance to the central balancer.
        #expect(mean - 1 < 0.5 * (table.geometricMean(.local) - 1))
    }

    @Test("a new, idle backend does not cause herding", .long)
    func join() throws {
        var scenario = try #require(BalancingScenario.incidents.first)
        (scenario.runs, scenario.workers, scenario.requests) = (2, 1, 1500)
        let rush = EvaluatedPolicy.sum.run(scenario)
        let filling = EvaluatedPolicy.waterFilled.run(scenario)
        #expect(filling.refused == 0)
        #expect(filling.meanPeak < rush.meanPeak)
    }

    @Test("aligned reports balance as well as staggered ones", .long)
    func alignedReports() throws {
        var join = try #require(BalancingScenario.incidents.first)
        (join.workers, join.requests) = (1, 1500)
        for var scenario in BalancingScenario.small + [join] {
            scenario.runs = 10
            let staggered = EvaluatedPolicy.waterFilled.run(scenario)
            scenario.hasAlignedReports = true
            let aligned = EvaluatedPolicy.waterFilled.run(scenario)
            #expect(aligned.meanResponse < 1.03 * staggered.meanResponse, "\(scenario.name)")
            #expect(aligned.spread < 1.05 * staggered.spread, "\(scenario.name)")
        }
    }

    @Test("a dead node's counts vanish and its clients are served")
    func death() throws {
        var scenario = try #require(BalancingScenario.incidents.first { $0.name == "a node of 3 dies" })
        (scenario.runs, scenario.workers, scenario.requests) = (1, 1, 2500)
        let central = EvaluatedPolicy.central.run(scenario)
        let outcome = EvaluatedPolicy.waterFilled.run(scenario)
        #expect(outcome.refused == 0)
        #expect(outcome.p99 < 1.5 * central.p99)
    }

    @Test("the whole table", .enabled(if: isFull))
    func full() {
        var table = ComparisonTable()
        print(ComparisonTable.head)
        for scenario in BalancingScenario.grid {
            table.add(scenario)
            print(ComparisonTable.line(table.rows[table.rows.count - 1]))
        }
        print(table.summary)
        for scenario in BalancingScenario.incidents {
            table.add(scenario)
            print(ComparisonTable.line(table.rows[table.rows.count - 1]))
        }
    }
}
