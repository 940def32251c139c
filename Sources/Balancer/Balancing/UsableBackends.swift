import Base

/// The backends that may take new requests, stored contiguously so that SIMD code can scan eight at a time.
struct UsableBackends: Sendable {
    /// The largest number of backends that is scanned directly, without first sampling random ones for an idle backend.
    private static let maxDirectScanCount = 64
    /// The number of random backends that are examined for an idle one before a scan.
    private static let idleBackendSampleCount = 4

    /// Each usable backend's in-flight counter, limit and weight, for non-SIMD access.
    let backendLoadsAndWeights: [WeightedLoad]
    let configuredBackendIndices: [UInt32]
    private let blocks: [BackendLoadSIMDBlock]
    let hasConnectionLimits: Bool
    /// The lowest possible load score, which is that of the highest-weight backend when it is idle.
    private let minLoadScore: Float

    /// Packs the backends whose indices in the pool are listed in `chosen`.
    init(_ all: [WeightedLoad], chosen: [Int]) {
        let slots = chosen.map { all[$0] }
        self.backendLoadsAndWeights = slots
        configuredBackendIndices = chosen.map { UInt32($0) }
        minLoadScore = slots.map(\.reciprocalWeight).min() ?? 0
        hasConnectionLimits = slots.contains { $0.maxInFlight != .max }
        blocks = stride(from: 0, to: chosen.count, by: 8).map { start in
            let range = start..<min(start + 8, chosen.count)
            return BackendLoadSIMDBlock(Array(slots[range]), configured: Array(chosen[range]))
        }
    }

    var count: Int { backendLoadsAndWeights.count }

    /// Maps a position in the list of usable backends to the backend's index in the pool's configuration.
    func configuredIndex(atPosition position: Int) -> Int {
        Int(configuredBackendIndices[position])
    }

    func hasInFlight(atLeast limit: Int) -> Bool {
        backendLoadsAndWeights.reduce(0) { $0 + $1.inFlight } >= limit
    }

    func hasUntriedBackend(excluding tried: TriedBackendIndices) -> Bool {
        configuredBackendIndices.contains { !tried.contains(Int($0)) }
    }

    /// Returns the position of the untried backend with spare capacity and the lowest `(in flight + 1) / weight`,
    /// breaking ties at random.
    ///
    /// In a large, mostly idle pool, a few uniform random samples usually find a backend with the lowest possible
    /// score. Otherwise one pass finds each SIMD lane's lowest score, its count and its first position. A random draw
    /// picks one occurrence, and its lane is scanned again only if it is not the lane's first.
    func leastLoadedBackendPosition(random: inout FastRandomGenerator, tried: TriedBackendIndices) -> Int? {
        if count > Self.maxDirectScanCount {
            for _ in 0..<Self.idleBackendSampleCount {
                let position = random.nextIntBelow(count)
                if loadScore(atPosition: position, tried: tried) == minLoadScore { return position }
            }
        }
        let (least, laneTies, first) = minScoresPerSIMDLane(tried: tried)
        let score = least.min()
        guard score < .infinity else { return nil }
        let ties = laneTies.replacing(with: 0, where: least .!= score)
        let total = Int(ties.wrappedSum())
        var chosen = total == 1 ? 0 : random.nextIntBelow(total)
        var lane = 0
        while chosen >= Int(ties[lane]) {
            chosen -= Int(ties[lane])
            lane += 1
        }
        let position = Int(first[lane]) * 8 + lane
        return chosen == 0
            ? position : positionOfTiedBackend(ordinal: chosen, tiedAt: score, after: position, tried: tried)
    }

    /// Returns, per SIMD lane, the lowest backend score, the number of ties and the first block with that score.
    private func minScoresPerSIMDLane(tried: TriedBackendIndices) -> (
        least: SIMD8<Float>, ties: SIMD8<Int32>, first: SIMD8<Int32>
    ) {
        blocks.withUnsafeBufferPointer { blocks in
            // The accumulators are local to the closure, so that the compiler can keep them in registers.
            var least = SIMD8<Float>(repeating: .infinity)
            var ties = SIMD8<Int32>(repeating: 0)
            var first = SIMD8<Int32>(repeating: 0)
            for number in blocks.indices {
                let scores = blocks[number].loadScores(excluding: tried, hasLimits: hasConnectionLimits)
                let isLess = scores .< least
                ties.replace(with: ties &+ 1, where: scores .== least)
                ties.replace(with: 1, where: isLess)
                first.replace(with: Int32(truncatingIfNeeded: number), where: isLess)
                least.replace(with: scores, where: isLess)
            }
            return (least, ties, first)
        }
    }

    /// Returns the position of the `ordinal`-th backend after `position` that is tied at `score`, searching one SIMD
    /// lane.
    ///
    /// If other event loops have changed the counts so that fewer are tied, returns the last match.
    private func positionOfTiedBackend(
        ordinal: Int,
        tiedAt score: Float,
        after position: Int,
        tried: TriedBackendIndices
    )
        -> Int
    {
        var left = ordinal
        var found = position
        for next in stride(from: position + 8, to: backendLoadsAndWeights.count, by: 8) where left > 0 {
            guard self.loadScore(atPosition: next, tried: tried) == score else { continue }
            found = next
            left -= 1
        }
        return found
    }

    /// Computes one backend's load score, with the same result as the SIMD code in ``BackendLoadSIMDBlock``.
    private func loadScore(atPosition position: Int, tried: TriedBackendIndices) -> Float {
        let slot = backendLoadsAndWeights[position]
        let inFlight = slot.inFlight
        guard slot.hasCapacity(inFlight: inFlight),
            tried.isEmpty || !tried.contains(configuredIndex(atPosition: position))
        else {
            return .infinity
        }
        return Float(inFlight &+ 1) * slot.reciprocalWeight
    }
}
