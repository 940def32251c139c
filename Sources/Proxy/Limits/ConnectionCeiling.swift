/// The node's client connection limit: set by its file descriptors, and reduced under memory pressure.
///
/// Freed memory is not returned to the OS immediately, so high but stable usage means little. The limit drops by a
/// tenth each time usage grows further, and rises again once there is enough memory.
struct AdaptiveConnectionLimit: Equatable {
    /// The fractions of memory in use above which the limit is lowered, and below which it is raised.
    private static let short = 0.9
    private static let enough = 0.8
    /// The growth in usage needed to lower the limit again, so it is lowered at most twenty times.
    private static let step = 0.005

    let least: Int
    let most: Int
    private(set) var value: Int
    /// The fraction of the memory that was in use when the ceiling was last lowered.
    private var lowered = 0.0

    init(least: Int, most: Int) {
        self.least = min(least, most)
        self.most = most
        self.value = most
    }

    /// Adapts the ceiling to the fraction of memory in use and to the number of connections; to be called every second.
    mutating func look(memory: Double, connections: Int) {
        if memory < Self.enough {
            self.lowered = 0
            self.value = min(self.most, self.value + max(self.value / 10, self.least))
        } else if memory >= Self.short, memory >= self.lowered + Self.step {
            self.lowered = memory
            self.value = max(self.least, min(self.value, connections) * 9 / 10)
        }
    }
}
