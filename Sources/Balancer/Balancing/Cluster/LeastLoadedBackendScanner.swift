import Base

/// A pool's backends in SIMD blocks of eight, scanned to find the one furthest below its target share of traffic.
struct LeastLoadedBackendScanner: Sendable {
    /// The maximum number of eight-backend blocks scanned per pick.
    ///
    /// The best of 256 backends is about as good as the best of 1,000.
    private static let maxScannedBlocks = 32

    private struct Block: Sendable {
        let slots: BackendLoadSIMDBlock
        /// A score offset per SIMD lane: 0 for a backend that accepts new requests, infinity otherwise.
        var scoreOffsets = SIMD8<Float>(repeating: .infinity)
        /// A value mixed into a backend selection's random bits, so that each SIMD block gets different tie-breakers.
        var salt: SIMD8<UInt16>
    }

    private let blocks: [Block]
    /// The range of blocks for each zone rank.
    private let zoneBlockRanges: [Range<Int>]
    private let hasConnectionLimits: Bool

    /// Packs the backends into SIMD blocks of eight, or creates an empty scanner if `targetTrafficShares` is nil.
    init(slots: [WeightedLoad], isHealthy: (Int) -> Bool, targetTrafficShares: TargetTrafficShares?) {
        hasConnectionLimits = slots.contains { $0.maxInFlight != .max && $0.maxInFlight != 0 }
        let layout = targetTrafficShares?.layout ?? BackendSIMDLayout(zoneRanks: [])
        zoneBlockRanges = layout.tierVectorRanges
        blocks = (0..<layout.vectorCount).map { number in
            let indices = layout.backendIndicesByLane[number * 8..<number * 8 + 8]
            let lanes: [WeightedLoad?] = indices.map {
                $0 >= 0 && slots[$0].maxInFlight > 0 && isHealthy($0) ? slots[$0] : nil
            }
            let salt = SIMD2(HashMixer.mix(UInt64(2 * number)), HashMixer.mix(UInt64(2 * number + 1)))
            var block = Block(
                slots: BackendLoadSIMDBlock(lanes, configured: Array(indices)),
                salt: unsafeBitCast(salt, to: SIMD8<UInt16>.self)
            )
            for lane in lanes.indices where lanes[lane] != nil {
                block.scoreOffsets[lane] = 0
            }
            return block
        }
    }

    /// Returns the index of the backend with the lowest `(in flight + tie-breaker) / target share` in one zone tier.
    ///
    /// Only untried backends with a nonzero share and spare capacity count. The random part of the tie-breaker is
    /// computed only for SIMD blocks that could still win. With many backends, only a window of adjacent blocks at a
    /// random offset is scanned.
    func leastLoadedBackend(
        zoneRank: Int,
        targetTrafficShares: TargetTrafficSharesView,
        random: inout FastRandomGenerator,
        tried: TriedBackendIndices
    )
        -> Int?
    {
        let numbers = zoneBlockRanges[zoneRank]
        var best = BestCandidate(
            randomBits: unsafeBitCast(SIMD2<UInt64>(random.next(), random.next()), to: SIMD8<UInt16>.self)
        )
        if numbers.count > Self.maxScannedBlocks {
            let start = numbers.lowerBound + random.nextIntBelow(numbers.count)
            let end = min(start + Self.maxScannedBlocks, numbers.upperBound)
            let rest = numbers.lowerBound..<numbers.lowerBound + Self.maxScannedBlocks - (end - start)
            scan(start..<end, targetTrafficShares: targetTrafficShares, tried: tried, best: &best)
            scan(rest, targetTrafficShares: targetTrafficShares, tried: tried, best: &best)
        }
        if best.score == .infinity {
            scan(numbers, targetTrafficShares: targetTrafficShares, tried: tried, best: &best)
        }
        guard best.score < .infinity else { return nil }
        var lane = 0
        while lane < 7, best.scores[lane] != best.score { lane += 1 }
        return Int(blocks[best.blockIndex].slots.backendIndices[lane])
    }

    /// The lowest load score found so far, and the SIMD block that contains it.
    private struct BestCandidate {
        /// The random bits from which all tie-breakers of this backend selection are derived.
        let randomBits: SIMD8<UInt16>
        var score = Float.infinity
        var scores = SIMD8<Float>(repeating: .infinity)
        var blockIndex = 0
    }

    @inline(__always)
    private func scan(
        _ blockIndices: Range<Int>,
        targetTrafficShares: TargetTrafficSharesView,
        tried: TriedBackendIndices,
        best: inout BestCandidate
    ) {
        let jitter = targetTrafficShares.tieBreakJitter
        // Copy the best candidate to a local variable, which the compiler can keep in registers.
        var found = best
        blocks.withUnsafeBufferPointer { blocks in
            for number in blockIndices {
                let entry = targetTrafficShares.block(number)
                let reciprocals = entry.reciprocalTargetShares
                let inFlight = blocks[number].slots.inFlight
                let loads = Self.convertToFloat(inFlight) + blocks[number].scoreOffsets
                let ties = entry.tieBreakers
                // Skip the block if no backend in it can beat the best score. A NaN from 0 * infinity also compares as
                // false.
                guard any((loads + ties) * reciprocals .< found.score) else { continue }
                let draws = Self.uniformRandomValues(randomBits: found.randomBits, salt: blocks[number].salt) * jitter
                var scores =
                    (loads + LeastLoadTieBreaker.tieBreakValue(from: ties, addingToRandomValue: draws)) * reciprocals
                if hasConnectionLimits { scores.replace(with: .infinity, where: inFlight .>= entry.inFlightLimits) }
                if !tried.isEmpty {
                    scores.replace(with: .infinity, where: tried.triedMask(for: blocks[number].slots.backendIndices))
                }
                guard any(scores .< found.score) else { continue }
                (found.score, found.scores, found.blockIndex) = (Self.minScore(scores), scores, number)
            }
        }
        best = found
    }

    /// Derives eight 16-bit uniform values in (0, 1] from the request's random bits and the SIMD block's salt.
    ///
    /// Two multiply-shift rounds are needed to give equally loaded backends equal chances.
    @inline(__always)
    private static func uniformRandomValues(randomBits: SIMD8<UInt16>, salt: SIMD8<UInt16>) -> SIMD8<Float> {
        var mixed = (randomBits ^ salt) &* 0x88B5
        mixed ^= mixed &>> 7
        mixed = mixed &* 0xDB2D
        mixed ^= mixed &>> 9
        return convertToFloat(SIMD8<Int32>(truncatingIfNeeded: mixed) &+ 1) * 0x1p-16
    }

    /// Converts integers from 0 to 2^23 - 1 to floating point: they are put into the lowest bits of the number 2^23.
    ///
    /// The standard library's conversion is a function call when it is used more than once.
    @inline(__always)
    private static func convertToFloat(_ integers: SIMD8<Int32>) -> SIMD8<Float> {
        unsafeBitCast(integers & 0x7F_FFFF | 0x4B00_0000, to: SIMD8<Float>.self) - 0x1p23
    }

    @inline(__always)
    private static func minScore(_ scores: SIMD8<Float>) -> Float {
        let four = scores.lowHalf.replacing(with: scores.highHalf, where: scores.highHalf .< scores.lowHalf)
        let two = four.lowHalf.replacing(with: four.highHalf, where: four.highHalf .< four.lowHalf)
        return two.y < two.x ? two.y : two.x
    }
}
