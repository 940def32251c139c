import Health
import Testing

/// How local and peer results combine.
@Suite struct HealthConsensusRuleTests {
    private typealias CheckResult = HealthConsensusRule.CheckResult

    private static let reaches = CheckResult(isUp: true, lastCheckPassed: true)
    private static let hasJustFailed = CheckResult(isUp: true, lastCheckPassed: false)
    private static let unreachable = CheckResult(isUp: false, lastCheckPassed: false)
    private static let hasJustSucceeded = CheckResult(isUp: false, lastCheckPassed: true)
    private static let all = [reaches, hasJustFailed, unreachable, hasJustSucceeded]
    private static let states: [HealthCheckHistory.State] = [.unchecked, .up, .down]

    private func state(
        _ before: HealthCheckHistory.State,
        own: CheckResult?,
        hasServed: Bool = false,
        _ others: CheckResult...
    ) -> HealthCheckHistory.State {
        HealthConsensusRule.nextState(
            from: before,
            localResult: own,
            hasServedRequests: hasServed,
            peerResults: others,
            checkerCount: others.count + (own == nil ? 0 : 1)
        )
    }

    /// Combinations of results from up to three peers.
    private static let peerResults: [[CheckResult]] = {
        let pairs = all.flatMap { first in all.map { [first, $0] } }
        return [[]] + all.map { [$0] } + pairs + pairs.flatMap { pair in all.map { pair + [$0] } }
    }()

    @Test func passing_local_check_overrules_peers() {
        for others in Self.peerResults {
            for count in others.count...others.count + 1 {
                let next = HealthConsensusRule.nextState(
                    from: .up,
                    localResult: Self.reaches,
                    peerResults: others,
                    checkerCount: count
                )
                #expect(next == .up, "\(others)")
            }
        }
    }

    @Test func nothing_is_down_without_a_failed_check_of_this_nodes_own() {
        for others in Self.peerResults {
            for before in Self.states where before != .down {
                let next = HealthConsensusRule.nextState(
                    from: before,
                    localResult: nil,
                    peerResults: others,
                    checkerCount: others.count
                )
                #expect(next != .down, "\(before), \(others)")
            }
        }
    }

    @Test func a_node_by_itself_goes_by_its_thresholds() {
        for before in Self.states {
            for own in Self.all where own.lastCheckMatchesState {
                #expect(state(before, own: own) == (own.isUp ? .up : .down))
            }
        }
        #expect(state(.up, own: Self.hasJustFailed) == .up)
        #expect(state(.down, own: Self.hasJustSucceeded) == .down)
    }

    @Test func peer_thresholds_apply_after_one_local_check() {
        #expect(state(.up, own: Self.hasJustFailed, Self.unreachable, Self.unreachable) == .down)
        #expect(state(.down, own: Self.hasJustSucceeded, Self.reaches, Self.reaches) == .up)
        // Neither a single peer nor peers below their thresholds are enough.
        #expect(state(.up, own: Self.hasJustFailed, Self.unreachable) == .up)
        #expect(state(.up, own: Self.hasJustFailed, Self.unreachable, Self.hasJustFailed) == .up)
        #expect(state(.up, own: Self.hasJustFailed, Self.unreachable, Self.reaches) == .up)
    }

    @Test func only_local_thresholds_apply_while_requests_succeed() {
        #expect(state(.up, own: Self.hasJustFailed, hasServed: true, Self.unreachable, Self.unreachable) == .up)
        #expect(state(.up, own: Self.unreachable, hasServed: true, Self.unreachable, Self.unreachable) == .down)
    }

    @Test func initial_state_follows_peer_successes() {
        #expect(state(.unchecked, own: nil) == .unchecked)
        #expect(state(.unchecked, own: nil, Self.reaches) == .up)
        #expect(state(.unchecked, own: nil, Self.reaches, Self.unreachable) == .up)
        #expect(state(.unchecked, own: nil, Self.reaches, Self.unreachable, Self.unreachable) == .unchecked)
        #expect(state(.unchecked, own: Self.unreachable, Self.reaches, Self.reaches) == .down)
    }

    @Test func majority_failure_or_any_recovery_triggers_a_check() {
        #expect(HealthConsensusRule.needsImmediateCheck(.up, peers: [Self.hasJustFailed]))
        #expect(!HealthConsensusRule.needsImmediateCheck(.up, peers: [Self.unreachable, Self.reaches]))
        #expect(
            HealthConsensusRule.needsImmediateCheck(.up, peers: [Self.unreachable, Self.reaches, Self.hasJustFailed])
        )
        #expect(
            HealthConsensusRule.needsImmediateCheck(
                .down,
                peers: [Self.unreachable, Self.unreachable, Self.hasJustSucceeded]
            )
        )
        #expect(!HealthConsensusRule.needsImmediateCheck(.down, peers: [Self.unreachable, Self.hasJustFailed]))
        #expect(
            !HealthConsensusRule.needsImmediateCheck(.up, peers: [])
                && !HealthConsensusRule.needsImmediateCheck(.unchecked, peers: [Self.unreachable])
        )
    }
}
