import Gossip
import TestTraits
import Testing

@testable import Node

@Suite("Overrides of backends that left service discovery", .sockets) struct StaleBackendOverrideTrackerTests {
    private static let subject = BackendOverride.Subject(pool: "web", backend: "10.0.0.1:80", property: .drain)
    private static let key = BackendKey(rawValue: 7)

    /// Returns the second at which the override ends, given when the backend is missing locally and when others report
    /// it.
    private func end(gone: Range<Int>, named: Range<Int> = 0..<0) -> Int? {
        var lapsed = StaleBackendOverrideTracker()
        for second in 0..<100 {
            let now = Duration.seconds(second)
            if named.contains(second) { lapsed.recordReportedBackends([.init(key: Self.key, inFlight: 0)], at: now) }
            let ended = lapsed.updateAndFindStale(
                missingBackends: gone.contains(second) ? [Self.subject: Self.key] : [:],
                at: now
            )
            if !ended.isEmpty { return second }
        }
        return nil
    }

    @Test("an override ends after 20 s")
    func ends() {
        #expect(end(gone: 5..<100) == 25)
        #expect(end(gone: 5..<24) == nil)
    }

    @Test(
        "an override stays while another member reports the backend, allowing for its delayed removal"
    )
    func others() {
        #expect(end(gone: 5..<100, named: 0..<100) == nil)
        #expect(end(gone: 5..<100, named: 0..<15) == 27)
        #expect(end(gone: 5..<100, named: 0..<60) == 72)
    }

    @Test("a permanent override shows no expiry")
    func kept() {
        let time = HybridTime(milliseconds: 1_700_000_000_000)
        var backendOverride = BackendOverride(subject: Self.subject, value: 1, time: time, originNodeName: "a")
        #expect(!backendOverride.isPermanent && backendOverride.remainingMilliseconds(at: time.milliseconds) == nil)
        backendOverride.expiry = BackendOverride.farFutureExpiry(from: time.milliseconds)
        #expect(backendOverride.isPermanent && backendOverride.remainingMilliseconds(at: time.milliseconds) == nil)
        backendOverride.expiry = time.milliseconds + 8_760 * 3_600_000
        #expect(
            !backendOverride.isPermanent
                && backendOverride.remainingMilliseconds(at: time.milliseconds) == 8_760 * 3_600_000
        )
    }
}
