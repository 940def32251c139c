import Synchronization

/// The share of traffic that each backend of a pool should get from this node (its load target), and its limit.
///
/// One thread writes the values every few milliseconds and all event loops read them. They are in shared memory because
/// publishing a snapshot of 1,000 backends 200 times a second would cost more than the picks. Values are relaxed
/// atomics, so a reader may see a mix of two refreshes, which is harmless. Nothing allocates or blocks.
///
/// This object outlives a ``BackendSelectionTable`` while the pool's backends and zones are unchanged.
package final class TargetTrafficShares: Sendable {
    let layout: BackendSIMDLayout
    /// An unowned view through which event loops read the traffic shares and limits, valid for this object's lifetime.
    let readOnlyView: TargetTrafficSharesView
    /// The atomic storage: one header block, then one block of traffic shares and limits for every eight backends.
    nonisolated(unsafe) private let atomicStorage: UnsafeMutablePointer<Atomic<UInt64>>
    private let storageWordCount: Int
    nonisolated(unsafe) private let positionsByBackend: UnsafeMutablePointer<Int32>

    /// Creates the storage with no traffic shares set, so backend selection uses only local in-flight counts and
    /// ``BackendSelectionTable/Backend/maxConnections``.
    init(_ layout: BackendSIMDLayout) {
        self.layout = layout
        storageWordCount = TrafficShareSIMDBlock.sizeInWords * (1 + layout.vectorCount)
        // Each block occupies two cache lines.
        let memory = UnsafeMutableRawPointer.allocate(byteCount: storageWordCount * 8, alignment: 64)
        atomicStorage = memory.bindMemory(to: Atomic<UInt64>.self, capacity: storageWordCount)
        for blockIndex in 0..<storageWordCount { (atomicStorage + blockIndex).initialize(to: Atomic(0)) }
        positionsByBackend = .allocate(capacity: max(1, layout.positionsByBackend.count))
        for (index, position) in layout.positionsByBackend.enumerated() { positionsByBackend[index] = Int32(position) }
        readOnlyView = TargetTrafficSharesView(atomicStorage: atomicStorage, positionsByBackend: positionsByBackend)
        for blockIndex in 0..<layout.vectorCount {
            readOnlyView.block(blockIndex).writeReciprocalTargetShares(SIMD8(repeating: .infinity))
            readOnlyView.block(blockIndex).writeInFlightLimits(SIMD8(repeating: .max))
        }
    }

    deinit {
        atomicStorage.deinitialize(count: storageWordCount)
        UnsafeMutableRawPointer(atomicStorage).deallocate()
        positionsByBackend.deallocate()
    }

    package var backendCount: Int { layout.positionsByBackend.count }

    /// Returns the target traffic shares and in-flight limits for one block of eight backends.
    func block(_ blockIndex: Int) -> TrafficShareSIMDBlock { readOnlyView.block(blockIndex) }

    /// Publishes how backend selection accounts for other nodes' load, and the node count used for tie-breaking.
    func publishSelectionMode(usesClusterWideLoad: Bool, hasRealTimePeerCounts: Bool, nodeCount: Int) {
        atomicStorage[2].store(hasRealTimePeerCounts ? 1 : 0, ordering: .relaxed)
        atomicStorage[1].store(UInt64((1 / Float(max(1, nodeCount))).bitPattern), ordering: .relaxed)
        atomicStorage[0].store(usesClusterWideLoad ? 1 : 0, ordering: .relaxed)
    }

    /// Sets this node's in-flight limit for a backend and returns whether it rose.
    @discardableResult
    func write(inFlightLimit limit: Int32, forBackend index: Int) -> Bool {
        let position = layout.positionsByBackend[index]
        var limits = block(position / 8).inFlightLimits
        let before = limits[position % 8]
        guard before != limit else { return false }
        limits[position % 8] = limit
        block(position / 8).writeInFlightLimits(limits)
        return limit > before
    }
}

/// An unowned view of ``TargetTrafficShares``.
///
/// It holds only pointers, so picks do not touch a reference count that all event loops share. The ``BackendSelectionTable`` keeps
/// the owner alive.
struct TargetTrafficSharesView: @unchecked Sendable {
    fileprivate let atomicStorage: UnsafeMutablePointer<Atomic<UInt64>>
    fileprivate let positionsByBackend: UnsafeMutablePointer<Int32>

    /// Whether backend selection uses traffic shares derived from cluster-wide load instead of only local in-flight counts.
    var usesClusterWideLoad: Bool { atomicStorage.pointee.load(ordering: .relaxed) != 0 }

    /// Whether peers report each in-flight change immediately, so that their counts can simply be added to the local
    /// ones.
    var hasRealTimePeerInFlightCounts: Bool { atomicStorage[2].load(ordering: .relaxed) != 0 }
    /// The upper bound of the random value that breaks ties between equally loaded backends: 1 / the number of live
    /// nodes.
    var tieBreakJitter: Float {
        Float(bitPattern: UInt32(truncatingIfNeeded: atomicStorage[1].load(ordering: .relaxed)))
    }

    /// Returns the target traffic shares and in-flight limits for one block of eight backends.
    @inline(__always)
    func block(_ blockIndex: Int) -> TrafficShareSIMDBlock {
        TrafficShareSIMDBlock(atomicStorage: atomicStorage + TrafficShareSIMDBlock.sizeInWords * (1 + blockIndex))
    }

    /// This node's in-flight limit for a backend.
    func inFlightLimit(ofBackend index: Int) -> Int32 {
        let position = Int(positionsByBackend[index])
        return block(position / 8).inFlightLimits[position % 8]
    }

    /// The value with which this node breaks ties between a backend and equally loaded ones.
    func tieBreaker(ofBackend index: Int) -> Float {
        let position = Int(positionsByBackend[index])
        return block(position / 8).tieBreakers[position % 8]
    }

    /// The peers' estimated in-flight count at a backend.
    func peerInFlightCount(ofBackend index: Int) -> Float {
        let position = Int(positionsByBackend[index])
        return block(position / 8).peerInFlightCount(inSIMDLane: position % 8)
    }
}

/// The target traffic shares, tie-breakers, limits and peer in-flight counts of eight backends, two values per word.
///
/// Valid only for the lifetime of its ``TargetTrafficShares``.
struct TrafficShareSIMDBlock: @unchecked Sendable {
    /// The block size in 64-bit words: four each for the traffic shares, tie-breakers, limits and peer in-flight counts.
    static let sizeInWords = 16

    fileprivate let atomicStorage: UnsafeMutablePointer<Atomic<UInt64>>

    /// The reciprocal of each backend's target share of traffic, or infinity if the share is 0.
    var reciprocalTargetShares: SIMD8<Float> {
        @inline(__always)
        get { unsafeBitCast(load(0), to: SIMD8<Float>.self) }
    }

    /// The fraction of a request that this node adds to each backend's load to break ties.
    ///
    /// It differs between nodes, so that they prefer different backends when loads are equal.
    var tieBreakers: SIMD8<Float> {
        @inline(__always)
        get { unsafeBitCast(load(4), to: SIMD8<Float>.self) }
    }

    /// This node's limit on in-flight requests for each of the eight backends.
    var inFlightLimits: SIMD8<Int32> {
        @inline(__always)
        get { unsafeBitCast(load(8), to: SIMD8<Int32>.self) }
    }

    /// The peers' estimated in-flight count at the backend in a SIMD lane.
    func peerInFlightCount(inSIMDLane lane: Int) -> Float {
        unsafeBitCast(load(12), to: SIMD8<Float>.self)[lane]
    }

    func writeReciprocalTargetShares(_ values: SIMD8<Float>) { store(values, at: 0) }
    func writeTieBreakers(_ values: SIMD8<Float>) { store(values, at: 4) }
    func writeInFlightLimits(_ values: SIMD8<Int32>) { store(unsafeBitCast(values, to: SIMD8<Float>.self), at: 8) }
    func writePeerInFlightCounts(_ values: SIMD8<Float>) { store(values, at: 12) }

    @inline(__always)
    private func load(_ firstWordIndex: Int) -> SIMD4<UInt64> {
        // Each 64-bit word holds two consecutive 32-bit SIMD lanes.
        SIMD4(
            atomicStorage[firstWordIndex].load(ordering: .relaxed),
            atomicStorage[firstWordIndex + 1].load(ordering: .relaxed),
            atomicStorage[firstWordIndex + 2].load(ordering: .relaxed),
            atomicStorage[firstWordIndex + 3].load(ordering: .relaxed)
        )
    }

    private func store(_ values: SIMD8<Float>, at firstWordIndex: Int) {
        let pairs = unsafeBitCast(values, to: SIMD4<UInt64>.self)
        for blockIndex in 0..<4 {
            atomicStorage[firstWordIndex + blockIndex].store(pairs[blockIndex], ordering: .relaxed)
        }
    }
}
