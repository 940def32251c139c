import Synchronization

/// Eight backends whose load scores are computed together with SIMD.
///
/// Unused lanes have a zero counter, an infinite reciprocal weight and an invalid index, so their score is infinite.
/// Sendable because the pointers never change and point to atomics.
struct BackendLoadSIMDBlock: @unchecked Sendable {
    /// The always-zero counter that unused SIMD lanes point to.
    private static let unusedLaneCounter = PaddedCounter(repeating: 0)

    private typealias Counter = UnsafeMutablePointer<Atomic<Int>>

    private let inFlightCounters: (Counter, Counter, Counter, Counter, Counter, Counter, Counter, Counter)
    private var reciprocalWeights = SIMD8<Float>(repeating: .infinity)
    private var inFlightLimits = SIMD8<Int32>(repeating: 0)
    private(set) var backendIndices = SIMD8<UInt32>(repeating: .max)

    /// Creates a SIMD block from up to eight backends and their indices in the pool.
    ///
    /// A nil element leaves its lane unused.
    init(_ slots: [WeightedLoad?], configured: [Int]) {
        func counter(_ lane: Int) -> Counter {
            lane < slots.count
                ? slots[lane]?.inFlightCounter ?? Self.unusedLaneCounter.address : Self.unusedLaneCounter.address
        }
        inFlightCounters = (
            counter(0), counter(1), counter(2), counter(3), counter(4), counter(5), counter(6), counter(7)
        )
        for (lane, slot) in slots.enumerated() {
            guard let slot else { continue }
            reciprocalWeights[lane] = slot.reciprocalWeight
            inFlightLimits[lane] = slot.maxInFlight
            backendIndices[lane] = UInt32(configured[lane])
        }
    }

    /// Returns `(in flight + 1) / weight` for each backend in the block, or infinity if it is at its limit or was
    /// already tried.
    @inline(__always)
    func loadScores(excluding tried: TriedBackendIndices, hasLimits: Bool) -> SIMD8<Float> {
        let inFlight = inFlight
        var scores = SIMD8<Float>(inFlight &+ 1) * reciprocalWeights
        if hasLimits { scores.replace(with: .infinity, where: inFlight .>= inFlightLimits) }
        if !tried.isEmpty { scores.replace(with: .infinity, where: tried.triedMask(for: backendIndices)) }
        return scores
    }

    var inFlight: SIMD8<Int32> {
        @inline(__always)
        get {
            func load(_ counter: Counter) -> Int32 {
                Int32(truncatingIfNeeded: counter.pointee.load(ordering: .relaxed))
            }
            return SIMD8(
                lowHalf: SIMD4(
                    load(inFlightCounters.0),
                    load(inFlightCounters.1),
                    load(inFlightCounters.2),
                    load(inFlightCounters.3)
                ),
                highHalf: SIMD4(
                    load(inFlightCounters.4),
                    load(inFlightCounters.5),
                    load(inFlightCounters.6),
                    load(inFlightCounters.7)
                )
            )
        }
    }
}
