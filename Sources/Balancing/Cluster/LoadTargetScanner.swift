import Base

/// A table's backends in SIMD blocks of eight, in ``SharedLoadTargets`` order, for scoring against their targets.
struct LoadTargetScanner: Sendable {
    /// The maximum number of eight-backend blocks scanned per pick.
    ///
    /// The best of 256 backends is about as good as the best of 1,000.
    private static let maxScannedBlocks = 32

    private struct Block: Sendable {
        let slots: BackendSlotBlock
        /// A score offset per SIMD lane: 0 for a backend that accepts new requests, infinity otherwise.
        var bias = SIMD8<Float>(repeating: .infinity)
        /// Mixed into a pick's random bits, so that its draws differ from block to block.
        var salt: SIMD8<UInt16>
    }

    private let blocks: [Block]
    /// The ranges of blocks that hold the local-zone (near) and remote-zone (far) backends.
    private let tiers: (near: Range<Int>, far: Range<Int>)
    private let hasLimits: Bool

    /// Builds a table's blocks, or none if there are no cluster load targets.
    init(slots: [BackendSlot], loadTargets: SharedLoadTargets?) {
        hasLimits = slots.contains { $0.limit != .max && $0.limit != 0 }
        let layout = loadTargets?.layout ?? ZoneTierLayout(isNear: [])
        tiers = (layout.tierVectorRanges.first ?? 0..<0, layout.tierVectorRanges.dropFirst().first ?? 0..<0)
        blocks = (0..<layout.vectorCount).map { number in
            let indices = layout.indices[number * 8..<number * 8 + 8]
            let lanes: [BackendSlot?] = indices.map { $0 >= 0 && slots[$0].limit > 0 ? slots[$0] : nil }
            let salt = SIMD2(HashMixer.mix(UInt64(2 * number)), HashMixer.mix(UInt64(2 * number + 1)))
            var block = Block(
                slots: BackendSlotBlock(lanes, configured: Array(indices)),
                salt: unsafeBitCast(salt, to: SIMD8<UInt16>.self)
            )
            for lane in lanes.indices where lanes[lane] != nil {
                block.bias[lane] = 0
            }
            return block
        }
    }

    /// Returns the configured index of the tier's backend with the lowest `(in flight + tie) / target`.
    ///
    /// Only untried backends with a target and spare capacity count. ``TieBreaker`` derives the tie value from `(rank +
    /// U(0, 1)) / N`. Most blocks cannot win even with a draw of 0, so random numbers are drawn only for the rest. In a
    /// large tier, a pick scans a window of adjacent blocks from a random offset.
    func least(
        inRemoteZone isRemoteZone: Bool,
        loadTargets: LoadTargetsReader,
        random: inout FastGenerator,
        tried: TriedIndices
    )
        -> Int?
    {
        let numbers = isRemoteZone ? tiers.far : tiers.near
        var best = BestCandidate(
            bits: unsafeBitCast(SIMD2<UInt64>(random.next(), random.next()), to: SIMD8<UInt16>.self)
        )
        if numbers.count > Self.maxScannedBlocks {
            let start = numbers.lowerBound + random.below(numbers.count)
            let end = min(start + Self.maxScannedBlocks, numbers.upperBound)
            let rest = numbers.lowerBound..<numbers.lowerBound + Self.maxScannedBlocks - (end - start)
            scan(start..<end, loadTargets: loadTargets, tried: tried, best: &best)
            scan(rest, loadTargets: loadTargets, tried: tried, best: &best)
        }
        if best.score == .infinity { scan(numbers, loadTargets: loadTargets, tried: tried, best: &best) }
        guard best.score < .infinity else { return nil }
        var lane = 0
        while lane < 7, best.scores[lane] != best.score { lane += 1 }
        return Int(blocks[best.blockIndex].slots.indices[lane])
    }

    /// The least score so far and the block it was found in.
    private struct BestCandidate {
        /// The random bits from which all tie-breakers of this backend selection are derived.
        let bits: SIMD8<UInt16>
        var score = Float.infinity
        var scores = SIMD8<Float>(repeating: .infinity)
        var blockIndex = 0
    }

    @inline(__always)
    private func scan(
        _ numbers: Range<Int>,
        loadTargets: LoadTargetsReader,
        tried: TriedIndices,
        best: inout BestCandidate
    ) {
        let jitter = loadTargets.tieBreakJitter
        // A local copy, which the compiler can keep in registers.
        var found = best
        blocks.withUnsafeBufferPointer { blocks in
            for number in numbers {
                let entry = loadTargets.block(number)
                let reciprocals = entry.reciprocalTargets
                let inFlight = blocks[number].slots.inFlight
                let loads = Self.convertToFloat(inFlight) + blocks[number].bias
                let ties = entry.tieBreakers
                // 0 * infinity is not a number (NaN), for which the comparison is false too.
                guard any((loads + ties) * reciprocals .< found.score) else { continue }
                let draws = Self.uniformSamples(found.bits, salt: blocks[number].salt) * jitter
                var scores = (loads + TieBreaker.tieBreakValue(from: ties, adding: draws)) * reciprocals
                if hasLimits { scores.replace(with: .infinity, where: inFlight .>= entry.limits) }
                if !tried.isEmpty { scores.replace(with: .infinity, where: tried.mask(blocks[number].slots.indices)) }
                guard any(scores .< found.score) else { continue }
                (found.score, found.scores, found.blockIndex) = (Self.least(scores), scores, number)
            }
        }
        best = found
    }

    /// Derives eight 16-bit uniform values in (0, 1] from a pick's random bits and a block's salt.
    ///
    /// Two multiply-shift rounds are needed to give equally loaded backends equal chances.
    @inline(__always)
    private static func uniformSamples(_ bits: SIMD8<UInt16>, salt: SIMD8<UInt16>) -> SIMD8<Float> {
        var mixed = (bits ^ salt) &* 0x88B5
        mixed ^= mixed &>> 7
        mixed = mixed &* 0xDB2D
        mixed ^= mixed &>> 9
        return convertToFloat(SIMD8<Int32>(truncatingIfNeeded: mixed) &+ 1) * 0x1p-16
    }

    /// Converts integers from 0 to 2^23 - 1 to floating point: they are put into the lowest bits of the number 2^23.
    ///
    /// The standard library's conversion is a function call when it is used more than once.
    @inline(__always)
    private static func convertToFloat(_ whole: SIMD8<Int32>) -> SIMD8<Float> {
        unsafeBitCast(whole & 0x7F_FFFF | 0x4B00_0000, to: SIMD8<Float>.self) - 0x1p23
    }

    @inline(__always)
    private static func least(_ scores: SIMD8<Float>) -> Float {
        let four = scores.lowHalf.replacing(with: scores.highHalf, where: scores.highHalf .< scores.lowHalf)
        let two = four.lowHalf.replacing(with: four.highHalf, where: four.highHalf .< four.lowHalf)
        return two.y < two.x ? two.y : two.x
    }
}
