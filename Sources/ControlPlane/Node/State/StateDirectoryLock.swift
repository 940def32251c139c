import Glibc
import Synchronization

/// Detects whether several nodes use one state directory: each holds a lock on the directory while it runs.
///
/// The kernel releases the lock of a process that is killed.
final class StateDirectoryLock: Sendable {
    private let path: String
    private let descriptor = Mutex<CInt?>(nil)

    init(_ path: String) {
        self.path = path
    }

    deinit { self.release() }

    /// Takes a shared lock on the directory, using blocking I/O.
    ///
    /// - Returns: Whether another running node already uses the directory. False if the system cannot tell.
    func acquireAndDetectOtherNodes() -> Bool {
        self.release()
        let descriptor = open(self.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { return false }
        let isShared = flock(descriptor, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK
        // Downgrade to a shared lock so that other nodes can use the directory too. A node that checks during the
        // downgrade correctly sees the directory as in use.
        _ = flock(descriptor, LOCK_SH | LOCK_NB)
        self.descriptor.withLock { $0 = descriptor }
        return isShared
    }

    func release() {
        self.descriptor.withLock { descriptor in
            if let descriptor { close(descriptor) }
            descriptor = nil
        }
    }
}
