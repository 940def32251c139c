import Glibc
import Synchronization

/// Detects whether several nodes use one folder for their decisions: each holds a lock on the folder while it runs.
///
/// The kernel releases the lock of a process that is killed.
final class FolderUse: Sendable {
    private let path: String
    private let descriptor = Mutex<CInt?>(nil)

    init(_ path: String) {
        self.path = path
    }

    deinit { self.end() }

    /// Marks the folder as used from now on; blocks.
    ///
    /// - Returns: Whether another living node used it already; false where the system cannot tell.
    func begin() -> Bool {
        self.end()
        let descriptor = open(self.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { return false }
        let isShared = flock(descriptor, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK
        // Changes to a shared lock, so that other nodes can use the folder too. A node that tries at this very moment finds the
        // folder used, which is correct.
        _ = flock(descriptor, LOCK_SH | LOCK_NB)
        self.descriptor.withLock { $0 = descriptor }
        return isShared
    }

    func end() {
        self.descriptor.withLock { descriptor in
            if let descriptor { close(descriptor) }
            descriptor = nil
        }
    }
}
