/// The node's client connection limit: set by its file descriptors, and reduced under memory pressure.
///
/// Freed memory is not returned to the OS immediately, so high but stable usage means little. The limit drops by a
/// tenth each time usage grows further, and rises again once there is enough memory.
struct AdaptiveConnectionLimit: Equatable {
    /// The fractions of memory in use above which the limit is lowered, and below which it is raised.
    private static let highWatermark = 0.9
    private static let lowWatermark = 0.8
    /// The growth in usage needed to lower the limit again, so it is lowered at most twenty times.
    private static let minMemoryUsageGrowth = 0.005

    let minimum: Int
    let maximum: Int
    private(set) var value: Int
    /// The fraction of memory that was in use when the limit was last lowered.
    private var memoryUsageAtLastReduction = 0.0

    init(minimum: Int, maximum: Int) {
        self.minimum = min(minimum, maximum)
        self.maximum = maximum
        self.value = maximum
    }

    /// Adapts the limit to the fraction of memory in use and the connection count.
    ///
    /// Call it every second.
    mutating func update(memory: Double, connections: Int) {
        if memory < Self.lowWatermark {
            self.memoryUsageAtLastReduction = 0
            self.value = min(self.maximum, self.value + max(self.value / 10, self.minimum))
        } else if memory >= Self.highWatermark, memory >= self.memoryUsageAtLastReduction + Self.minMemoryUsageGrowth {
            self.memoryUsageAtLastReduction = memory
            self.value = max(self.minimum, min(self.value, connections) * 9 / 10)
        }
    }
}
