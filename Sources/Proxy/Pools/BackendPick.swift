import Balancing

/// What a pool decided for one request.
enum BackendPick: ~Copyable {
    case backend(Lease)
    /// All backends that could serve the request are at their limits: waiting may help.
    case full
    /// There is no backend for the request: waiting does not help.
    case none
}

/// The backends that one request was offered to, so that a retry goes elsewhere.
struct TriedBackends {
    /// Empty for nearly all requests, which then takes no memory.
    private var backends: [LoopBackend] = []

    /// Whether nothing was tried yet.
    var isEmpty: Bool { self.backends.isEmpty }

    /// Remembers a backend; false when there is no room for it: the request should be given up.
    @discardableResult
    mutating func insert(_ backend: LoopBackend) -> Bool {
        if self.contains(backend) { return true }
        guard self.backends.count < Tried.capacity else { return false }
        self.backends.append(backend)
        return true
    }

    func contains(_ backend: LoopBackend) -> Bool { self.backends.contains { $0 === backend } }

    /// The same by the indices that the backends have now, as picks need them; backends that have left the pool are left out.
    var indices: Tried {
        var tried = Tried()
        for backend in self.backends { if let index = backend.index { tried.insert(index) } }
        return tried
    }
}
