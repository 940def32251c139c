/// The node's client connection limit: set by its file descriptors, and reduced under memory pressure.
///
/// Freed memory is not returned to the OS immediately, so high but stable usage means little. The limit drops by a
/// tenth each time usage grows further, and is back at its maximum five updates after there is enough memory.
struct AdaptiveConnectionLimit: Equatable {
    /// The memory usage fractions above which the connection limit is lowered (high) and below which it is raised
    /// fastest (low).
    private static let memoryHighWatermark = 0.9
    static let memoryLowWatermark = 0.8
    /// How much the fraction of memory in use must grow before the connection limit is lowered again.
    ///
    /// This allows twenty reductions between 90% and 100% memory use.
    static let minMemoryUsageGrowth = 0.005

    let minimum: Int
    let maximum: Int
    private(set) var currentLimit: Int
    /// The fraction of memory that was in use when the limit was last lowered.
    private var memoryUsageAtLastReduction = 0.0

    init(minimum: Int, maximum: Int) {
        self.minimum = min(minimum, maximum)
        self.maximum = maximum
        self.currentLimit = maximum
    }

    /// Adapts the limit to the fraction of memory in use and the connection count.
    ///
    /// Call it every second.
    mutating func update(memoryUsageFraction: Double, connectionCount: Int) {
        if memoryUsageFraction < MemoryGuard.threshold {
            self.memoryUsageAtLastReduction = 0
            let floor: Int = memoryUsageFraction < Self.memoryLowWatermark ? self.maximum / 16 + 1 : 0
            self.currentLimit = min(self.maximum, max(2 * self.currentLimit, floor))
        } else if memoryUsageFraction >= Self.memoryHighWatermark,
            memoryUsageFraction >= self.memoryUsageAtLastReduction + Self.minMemoryUsageGrowth
        {
            self.memoryUsageAtLastReduction = memoryUsageFraction
            self.currentLimit = max(self.minimum, min(self.currentLimit, connectionCount) * 9 / 10)
        }
    }
}
