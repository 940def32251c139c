import Glibc
import Synchronization

/// Divides the process's file descriptors, so that a shortage affects the least important use first.
///
/// The kernel always assigns the lowest free number. An upper bound on that number therefore accounts for descriptors
/// of every kind, including those of libraries, without a counter.
///
/// No ``Use`` gets the last descriptors. They remain for state files and for libdispatch, which aborts the process if
/// it cannot open the status file of one of its threads.
package enum DescriptorBudget {
    /// The purpose of a descriptor; the raw value is the number of quarters of the reserve that it may not use.
    package enum Use: Int, Sendable {
        /// Idle connections between members, which give way before any traffic is denied.
        case idle = 8
        /// Client connections, backend connections, UDP sessions and static files.
        case traffic = 4
        /// Health checks, readiness probes and the requests that Apus originates.
        case background = 2
        /// Gossip and the admin API.
        case control = 1
    }

    private static let limit: Atomic<Int> = Atomic(.max)
    private static let isShort: Atomic<Bool> = Atomic(false)
    private static let releases: Mutex<[@Sendable () -> Void]> = Mutex([])

    /// Applies the open file limit; each of `threads` may briefly hold one descriptor that it has to give back.
    ///
    /// - Returns: Whether a descriptor was denied since the last call, or traffic still has none.
    @discardableResult
    package static func update(limit: Int, threads: Int) -> Bool {
        self.limit.store(limit - threads, ordering: .relaxed)
        guard self.isShort.load(ordering: .relaxed) else { return false }
        self.isShort.store(!self.hasRoom(for: .traffic), ordering: .relaxed)
        return true
    }

    /// The number of open descriptors at which a use gets no more.
    package static func ceiling(for use: Use) -> Int {
        let limit: Int = self.limit.load(ordering: .relaxed)
        return limit - min(max(limit / 8, 16), 256) * use.rawValue / 4
    }

    /// Whether a descriptor may be kept only to save time; the upper half of the budget is left to connections.
    package static func isSpare(_ descriptor: CInt) -> Bool { Int(descriptor) < self.ceiling(for: .traffic) / 2 }

    /// Calls `release` once, on any thread, when no descriptor is spare, which is well before a use is denied one.
    package static func whenNoneIsSpare(_ release: @escaping @Sendable () -> Void) {
        self.releases.withLock { $0.append(release) }
    }

    /// Whether a use may keep a descriptor that it has just opened.
    package static func admit(_ descriptor: CInt, for use: Use) -> Bool {
        if self.isSpare(descriptor) { return true }
        for release in self.releases.withLock({ exchange(&$0, with: []) }) { release() }
        return Int(descriptor) < self.ceiling(for: use)
    }

    /// Makes a system call that returns a new descriptor; returns -1 with `EMFILE` if the use has none left.
    package static func open(for use: Use, _ call: () -> CInt) -> CInt {
        // During a shortage, look first, so that a client stays in the accept queue instead of being disconnected.
        if !self.isShort.load(ordering: .relaxed) || self.hasRoom(for: use) {
            let descriptor: CInt = call()
            if self.admit(descriptor, for: use) { return descriptor }
            close(descriptor)
            self.isShort.store(true, ordering: .relaxed)
        }
        errno = EMFILE
        return -1
    }

    /// Whether a use may take another descriptor; call this for sockets that a library opens.
    package static func hasRoom(for use: Use) -> Bool {
        let probe: CInt = socket(AF_UNIX, CInt(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard probe >= 0 else { return errno != EMFILE }
        close(probe)
        return self.admit(probe, for: use)
    }
}
