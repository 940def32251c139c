import Statistics
import Testing

@Suite struct BackendListSizeTrackerTests {
    /// Returns the shrinkage after samples of these sizes, a minute apart.
    private func shrinkage(after sizes: [Int], source: String? = nil) -> BackendListShrinkage? {
        var tracker = BackendListSizeTracker()
        var result: BackendListShrinkage?
        for (minute, size) in sizes.enumerated() {
            var pools = Sample.report(backends: size).pools
            pools[0].configurationSource = source
            tracker.beginSample()
            result = tracker.record(pools, at: .seconds(60 * minute))[0].listShrinkage
        }
        return result
    }

    @Test func a_list_that_shrinks_in_steps_is_compared_with_its_peak() {
        #expect(shrinkage(after: [2, 8, 4, 1, 1, 1]) == BackendListShrinkage(from: 8, to: 1, elapsedSeconds: 120))
    }

    @Test func small_old_and_undone_changes_are_not_reported() {
        #expect(shrinkage(after: [8, 9, 8]) == nil)
        #expect(shrinkage(after: [8, 1, 8]) == nil)
        #expect(shrinkage(after: [8] + Array(repeating: 1, count: 62)) == nil)
    }

    @Test func omitted_backends_are_not_lost_ones() {
        #expect(shrinkage(after: [8, 0], source: "ingress shop") == nil)
    }
}
