/// How many client connections a node takes: as many as it has descriptors for, and fewer while memory is short.
///
/// Memory that a process frees does not go back to the system at once, so high usage that does not grow says nothing. The ceiling
/// is lowered by a tenth each time that usage has grown further, and raised again when there is enough memory.
struct ConnectionCeiling: Equatable {
    /// Fractions of the memory in use: from the first on memory is short, and below the second there is enough.
    private static let short = 0.9
    private static let enough = 0.8
    /// By how much that fraction must have grown since the ceiling was last lowered; so it is lowered twenty times at most.
    private static let step = 0.005

    /// Connections that are always taken.
    let least: Int
    /// The most connections that are ever taken.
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
