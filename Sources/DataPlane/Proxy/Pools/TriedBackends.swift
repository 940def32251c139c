import Backends
import Balancing

/// The backends that a request has tried, which retries avoid even after a reload.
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

    private func contains(_ backend: PerLoopBackendState) -> Bool {
        self.backends.contains { $0.load === backend.load }
    }

    /// Returns the indices of the tried backends that the pool has.
    @inline(__always)
    func indices(in pool: PerLoopPoolState) -> TriedBackendIndices {
        var tried = TriedBackendIndices()
        for backend in self.backends {
            // A renamed backend keeps the in-flight counter of its server.
            let index: Int? =
                pool.index(of: backend) ?? pool.backendList.backends.firstIndex { $0.load === backend.load }
            if let index { tried.insertIfNotFull(index) }
        }
        return tried
    }
}
