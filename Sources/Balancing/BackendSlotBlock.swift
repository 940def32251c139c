import Synchronization

/// Eight backend slots, scored together with SIMD.
///
/// Unused lanes have a zero counter, an infinite reciprocal weight and an invalid index, so their score is infinite.
/// Sendable because the pointers never change and point to atomics.
struct BackendSlotBlock: @unchecked Sendable {
    /// The always-zero counter that unused SIMD lanes point to.
    private static let unusedCounter = PaddedCounter(repeating: 0)

    private typealias Counter = UnsafeMutablePointer<Atomic<Int>>

    private let counters: (Counter, Counter, Counter, Counter, Counter, Counter, Counter, Counter)
    private var reciprocalWeights = SIMD8<Float>(repeating: .infinity)
    private var limits = SIMD8<Int32>(repeating: 0)
    private(set) var indices = SIMD8<UInt32>(repeating: .max)

    /// Creates a block from up to eight slots and their configured indices.
    ///
    /// Nil leaves a lane unused.
    init(_ slots: [BackendSlot?], configured: [Int]) {
        func counter(_ lane: Int) -> Counter {
            lane < slots.count
                ? slots[lane]?.counter ?? Self.unusedCounter.address : Self.unusedCounter.address
        }
        counters = (
            counter(0), counter(1), counter(2), counter(3), counter(4), counter(5), counter(6), counter(7)
        )
        for (lane, slot) in slots.enumerated() {
            guard let slot else { continue }
            reciprocalWeights[lane] = slot.reciprocalWeight
            limits[lane] = slot.limit
            indices[lane] = UInt32(configured[lane])
        }
    }

    /// `(in flight + 1) / weight` for each lane; infinite for those that are at their limit or were tried.
    @inline(__always)
    func scores(tried: TriedIndices, hasLimits: Bool) -> SIMD8<Float> {
        let inFlight = inFlight
        var scores = SIMD8<Float>(inFlight &+ 1) * reciprocalWeights
        if hasLimits { scores.replace(with: .infinity, where: inFlight .>= limits) }
        if !tried.isEmpty { scores.replace(with: .infinity, where: tried.mask(indices)) }
        return scores
    }

    var inFlight: SIMD8<Int32> {
        @inline(__always)
        get {
            func load(_ counter: Counter) -> Int32 {
                Int32(truncatingIfNeeded: counter.pointee.load(ordering: .relaxed))
            }
            return SIMD8(
                lowHalf: SIMD4(load(counters.0), load(counters.1), load(counters.2), load(counters.3)),
                highHalf: SIMD4(load(counters.4), load(counters.5), load(counters.6), load(counters.7))
            )
        }
    }
}
