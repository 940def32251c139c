import Gossip
import Testing

@Suite struct OverrideMergeTests {
    @Test("merging overrides is commutative, associative and idempotent")
    func mergeLaws() {
        // A node never reuses a time, so the time and the origin identify an override.
        let overrides = (0..<12).map { (number: UInt32) in
            BackendOverride(
                subject: .init(pool: "web", backend: "one", property: .weight),
                value: number.isMultiple(of: 5) ? nil : number,
                time: HybridTime(milliseconds: UInt64(number % 3), counter: number % 2),
                originNodeName: number < 6 ? "a" : "b"
            )
        }
        func merge(_ stored: BackendOverride, _ received: BackendOverride) -> BackendOverride {
            received.supersedes(stored) ? received : stored
        }
        for a in overrides {
            #expect(!a.supersedes(a))
            for b in overrides {
                #expect(merge(a, b) == merge(b, a))
                #expect(overrides.allSatisfy { merge(merge(a, b), $0) == merge(a, merge(b, $0)) })
            }
        }
    }
}
