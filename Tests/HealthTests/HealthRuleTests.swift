import Health
import Testing

/// How local and peer results combine.
@Suite struct HealthRuleTests {
    private typealias CheckResult = HealthRule.CheckResult

    private static let reaches = CheckResult(isUp: true, hasSucceeded: true)
    private static let hasJustFailed = CheckResult(isUp: true, hasSucceeded: false)
    private static let isCut = CheckResult(isUp: false, hasSucceeded: false)
    private static let hasJustSucceeded = CheckResult(isUp: false, hasSucceeded: true)
    private static let all = [reaches, hasJustFailed, isCut, hasJustSucceeded]
    private static let states: [CheckHistory.State] = [.unchecked, .up, .down]

    private func state(
        _ before: CheckHistory.State,
        own: CheckResult?,
        hasServed: Bool = false,
        _ others: CheckResult...
    ) -> CheckHistory.State {
        HealthRule.state(
            before: before,
            own: own,
            hasServed: hasServed,
            others: others,
            checkerCount: others.count + (own == nil ? 0 : 1)
        )
    }

    /// Combinations of results from up to three peers.
    private static let words: [[CheckResult]] = {
        let pairs = all.flatMap { first in all.map { [first, $0] } }
        return [[]] + all.map { [$0] } + pairs + pairs.flatMap { pair in all.map { pair + [$0] } }
    }()

    @Test func whoever_reaches_a_backend_goes_on_using_it_whatever_others_say() {
        for others in Self.words {
            for count in others.count...others.count + 1 {
                let next = HealthRule.state(before: .up, own: Self.reaches, others: others, checkerCount: count)
                #expect(next == .up, "\(others)")
            }
        }
    }

    @Test func nothing_is_down_without_a_failed_check_of_this_nodes_own() {
        for others in Self.words {
            for before in Self.states where before != .down {
                let next = HealthRule.state(before: before, own: nil, others: others, checkerCount: others.count)
                #expect(next != .down, "\(before), \(others)")
            }
        }
    }

    @Test func a_node_by_itself_goes_by_its_thresholds() {
        for before in Self.states {
            for own in Self.all where own.isSettled { #expect(state(before, own: own) == (own.isUp ? .up : .down)) }
        }
        #expect(state(.up, own: Self.hasJustFailed) == .up)
        #expect(state(.down, own: Self.hasJustSucceeded) == .down)
    }

    @Test func others_thresholds_stand_in_for_the_own_ones_after_a_look() {
        #expect(state(.up, own: Self.hasJustFailed, Self.isCut, Self.isCut) == .down)
        #expect(state(.down, own: Self.hasJustSucceeded, Self.reaches, Self.reaches) == .up)
        // Neither a single peer nor peers below their thresholds are enough.
        #expect(state(.up, own: Self.hasJustFailed, Self.isCut) == .up)
        #expect(state(.up, own: Self.hasJustFailed, Self.isCut, Self.hasJustFailed) == .up)
        #expect(state(.up, own: Self.hasJustFailed, Self.isCut, Self.reaches) == .up)
    }

    @Test func requests_that_the_backend_serves_leave_it_to_the_own_thresholds() {
        #expect(state(.up, own: Self.hasJustFailed, hasServed: true, Self.isCut, Self.isCut) == .up)
        #expect(state(.up, own: Self.isCut, hasServed: true, Self.isCut, Self.isCut) == .down)
    }

    @Test func a_node_that_has_seen_nothing_begins_with_what_others_reach() {
        #expect(state(.unchecked, own: nil) == .unchecked)
        #expect(state(.unchecked, own: nil, Self.reaches) == .up)
        #expect(state(.unchecked, own: nil, Self.reaches, Self.isCut) == .up)
        #expect(state(.unchecked, own: nil, Self.reaches, Self.isCut, Self.isCut) == .unchecked)
        #expect(state(.unchecked, own: Self.isCut, Self.reaches, Self.reaches) == .down)
    }

    @Test func a_majority_that_just_failed_is_a_reason_to_look_and_so_is_any_success_at_one_that_is_down() {
        #expect(HealthRule.isInDoubt(.up, others: [Self.hasJustFailed]))
        #expect(!HealthRule.isInDoubt(.up, others: [Self.isCut, Self.reaches]))
        #expect(HealthRule.isInDoubt(.up, others: [Self.isCut, Self.reaches, Self.hasJustFailed]))
        #expect(HealthRule.isInDoubt(.down, others: [Self.isCut, Self.isCut, Self.hasJustSucceeded]))
        #expect(!HealthRule.isInDoubt(.down, others: [Self.isCut, Self.hasJustFailed]))
        #expect(!HealthRule.isInDoubt(.up, others: []) && !HealthRule.isInDoubt(.unchecked, others: [Self.isCut]))
    }
}
