import Balancing

/// The result of picking a backend.
enum BackendPickResult: ~Copyable {
    case backend(BackendLease)
    /// All eligible backends are at their connection limits, so the request may be queued.
    case full
    /// The request must wait for this node to be granted a larger share of a cluster-wide connection limit.
    case awaitingGrant
    /// No backend is eligible for the request, so queueing for capacity would not help.
    case none

    var isAwaitingClusterQuota: Bool {
        switch self {
        case .awaitingGrant: true
        default: false
        }
    }
}

/// The backends that a request has tried, which retries avoid.
struct TriedBackends {
    /// The tried backends.
    ///
    /// The array is empty, and so unallocated, for nearly all requests.
    private var backends: [PerLoopBackendState] = []

    var isEmpty: Bool { self.backends.isEmpty }

    /// Records that the request has tried a backend.
    ///
    /// Returns false if it has tried too many and should fail.
    @discardableResult
    mutating func insert(_ backend: PerLoopBackendState) -> Bool {
        if self.contains(backend) { return true }
        guard self.backends.count < TriedBackendIndices.capacity else { return false }
        self.backends.append(backend)
        return true
    }

    /// Removes the matching backends, and returns whether there were any.
    mutating func removeAll(where matches: (PerLoopBackendState) -> Bool) -> Bool {
        let count = self.backends.count
        self.backends.removeAll(where: matches)
        return self.backends.count < count
    }

    func contains(_ backend: PerLoopBackendState) -> Bool { self.backends.contains { $0 === backend } }

    /// The current indices of the tried backends that are still in the pool.
    var indices: TriedBackendIndices {
        var tried = TriedBackendIndices()
        for backend in self.backends { if let index = backend.indexInPool { tried.insertIfNotFull(index) } }
        return tried
    }
}
