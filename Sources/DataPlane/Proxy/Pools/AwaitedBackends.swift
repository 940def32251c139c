/// The backends for which an event loop's queued requests have asked the cluster for a slot.
///
/// Asking for every backend of a large pool takes many packets, so a few requests first ask only for the ones they picked.
struct AwaitedBackends {
    /// The pool size up to which the claims for all backends fit in one packet.
    static let maxSmallPool: Int = 16
    /// The number of picks or waiters beyond which all backends are asked for.
    static let capacity: Int = 4

    private(set) var indices: [Int] = []

    /// Adds a backend, and returns whether that changes what to ask for.
    mutating func insert(_ index: Int) -> Bool {
        guard self.indices.count <= Self.capacity, !self.indices.contains(index) else { return false }
        self.indices.append(index)
        return true
    }

    mutating func remove(_ index: Int) {
        self.indices.removeAll { $0 == index }
    }

    /// The backends to ask for, or nil for all that the waiters could use.
    func selection(waiters: Int) -> [Int]? {
        self.indices.isEmpty || max(waiters, self.indices.count) > Self.capacity ? nil : self.indices
    }
}
