package import Base

/// A recent loss of at least a quarter of a pool's backends.
package struct BackendListShrinkage: BinaryPackable, Sendable, Equatable {
    package var previousCount: Int = 0
    package var count: Int = 0
    /// The seconds since the list last lost a backend.
    package var elapsedSeconds: Int = 0

    package init() {}

    package init(from previousCount: Int, to count: Int, elapsedSeconds: Int) {
        self.previousCount = previousCount
        self.count = count
        self.elapsedSeconds = elapsedSeconds
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&previousCount)
        packer.packInteger(&count)
        packer.packInteger(&elapsedSeconds)
    }
}

/// Follows the sizes of backend lists from one sample of the pools to the next.
package struct BackendListSizeTracker: Sendable {
    /// The time after which a smaller list counts as the normal one.
    private static let retention: Duration = .seconds(3_600)

    private struct Sizes: Sendable {
        var peak: Int
        var latest: Int
        var shrankAt: Duration
    }

    private var previous: [String: Sizes] = [:]
    private var current: [String: Sizes] = [:]

    package init() {}

    /// Begins a sample, and forgets the pools that the last one lacked.
    package mutating func beginSample() {
        previous = current
        current = [:]
    }

    /// Records a batch of the sample's pools, and returns them with their ``PoolReport/listShrinkage`` set.
    package mutating func record(_ pools: [PoolReport], at now: Duration) -> [PoolReport] {
        var pools: [PoolReport] = pools
        for index in pools.indices {
            // The samples of a dynamic pool omit its backends until it is used.
            if pools[index].backends.isEmpty, pools[index].configurationSource != nil { continue }
            let count: Int = pools[index].backends.count { !$0.isRemoved }
            var sizes: Sizes = previous[pools[index].name] ?? Sizes(peak: count, latest: count, shrankAt: now)
            if now - sizes.shrankAt > Self.retention { sizes.peak = sizes.latest }
            if count < sizes.latest { sizes.shrankAt = now }
            (sizes.peak, sizes.latest) = (max(sizes.peak, count), count)
            guard sizes.peak > 1 else { continue }
            current[pools[index].name] = sizes
            guard count * 4 <= sizes.peak * 3 else { continue }
            let seconds: Int = Int((now - sizes.shrankAt).components.seconds)
            pools[index].listShrinkage = BackendListShrinkage(from: sizes.peak, to: count, elapsedSeconds: seconds)
        }
        return pools
    }
}
