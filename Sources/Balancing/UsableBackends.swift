import Base

/// The backends that may take new work, packed densely for a scan eight at a time.
struct UsableBackends: Sendable {
    /// The largest number of backends that is scanned directly, without first sampling random ones for an idle backend.
    private static let maxDirectScanCount = 64
    /// The number of random backends that are examined for an idle one before a scan.
    private static let idleSampleCount = 4

    /// One slot per backend, for scalar access.
    let slots: [BackendSlot]
    let indices: [UInt32]
    private let blocks: [BackendSlotBlock]
    let hasConnectionLimits: Bool
    /// The score of the heaviest backend when it is idle: the lowest possible score.
    private let minScore: Float

    /// Packs the backends at the `chosen` configured indices.
    init(_ all: [BackendSlot], chosen: [Int]) {
        let slots = chosen.map { all[$0] }
        self.slots = slots
        indices = chosen.map { UInt32($0) }
        minScore = slots.map(\.reciprocalWeight).min() ?? 0
        hasConnectionLimits = slots.contains { $0.limit != .max }
        blocks = stride(from: 0, to: chosen.count, by: 8).map { start in
            let range = start..<min(start + 8, chosen.count)
            return BackendSlotBlock(Array(slots[range]), configured: Array(chosen[range]))
        }
    }

    var count: Int { slots.count }

    /// The configured index of the usable backend at `position`.
    func configuredIndex(_ position: Int) -> Int {
        Int(indices[position])
    }

    func hasUntried(than tried: TriedIndices) -> Bool {
        indices.contains { !tried.contains(Int($0)) }
    }

    /// The position of the backend with the least `(in flight + 1) / weight` among those that have room and were not
    /// tried; equals have equal chances.
    ///
    /// In a large pool that is mostly idle, a few random attempts usually find a backend with the lowest possible score, each
    /// such backend with the same chance. Otherwise one pass finds the least score of each lane, how often it occurs there and
    /// where first. A random draw then picks one of the occurrences, and only if it is not the first of its lane is that lane
    /// scanned again.
    func leastLoaded(random: inout FastGenerator, tried: TriedIndices) -> Int? {
        if count > Self.maxDirectScanCount {
            for _ in 0..<Self.idleSampleCount {
                let position = random.below(count)
                if score(position, tried: tried) == minScore { return position }
            }
        }
        let (least, laneTies, first) = scanLanes(tried: tried)
        let score = least.min()
        guard score < .infinity else { return nil }
        let ties = laneTies.replacing(with: 0, where: least .!= score)
        let total = Int(ties.wrappedSum())
        var chosen = total == 1 ? 0 : random.below(total)
        var lane = 0
        while chosen >= Int(ties[lane]) {
            chosen -= Int(ties[lane])
            lane += 1
        }
        let position = Int(first[lane]) * 8 + lane
        return chosen == 0 ? position : occurrence(chosen, of: score, after: position, tried: tried)
    }

    /// Returns, per SIMD lane, the lowest backend score, the number of ties and the first block with that score.
    private func scanLanes(tried: TriedIndices) -> (least: SIMD8<Float>, ties: SIMD8<Int32>, first: SIMD8<Int32>) {
        blocks.withUnsafeBufferPointer { blocks in
            // The accumulators are local to the closure, so that the compiler can keep them in registers.
            var least = SIMD8<Float>(repeating: .infinity)
            var ties = SIMD8<Int32>(repeating: 0)
            var first = SIMD8<Int32>(repeating: 0)
            for number in blocks.indices {
                let scores = blocks[number].scores(tried: tried, hasLimits: hasConnectionLimits)
                let isLess = scores .< least
                ties.replace(with: ties &+ 1, where: scores .== least)
                ties.replace(with: 1, where: isLess)
                first.replace(with: Int32(truncatingIfNeeded: number), where: isLess)
                least.replace(with: scores, where: isLess)
            }
            return (least, ties, first)
        }
    }

    /// The position of the `number`-th occurrence of `score` after `position` in its lane.
    ///
    /// Returns the last remaining occurrence if other event loops have changed the counters.
    private func occurrence(_ number: Int, of score: Float, after position: Int, tried: TriedIndices) -> Int {
        var left = number
        var found = position
        for next in stride(from: position + 8, to: slots.count, by: 8) where left > 0 {
            guard self.score(next, tried: tried) == score else { continue }
            found = next
            left -= 1
        }
        return found
    }

    /// Computes one backend's load score, with the same result as the SIMD code in ``BackendSlotBlock``.
    private func score(_ position: Int, tried: TriedIndices) -> Float {
        let slot = slots[position]
        let inFlight = slot.inFlight
        guard slot.hasCapacity(inFlight), tried.isEmpty || !tried.contains(configuredIndex(position)) else {
            return .infinity
        }
        return Float(inFlight &+ 1) * slot.reciprocalWeight
    }
}
