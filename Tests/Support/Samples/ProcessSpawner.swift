package import Glibc
import Synchronization

/// Starts child processes that do not keep the sockets, pipes and file locks of other tests open.
package enum ProcessSpawner {
    /// An upper bound on the descriptors that tests have open.
    private static let maxDescriptors: CInt = 4_096
    private static let lock = Mutex(())

    /// Starts a child process that closes all descriptors from `first` on.
    ///
    /// `start` must call `posix_spawn` with the file actions that it receives, and return the result.
    package static func spawn(
        _ actions: UnsafeMutablePointer<posix_spawn_file_actions_t>,
        closingFrom first: CInt,
        _ start: (UnsafeMutablePointer<posix_spawn_file_actions_t>) -> CInt
    ) -> CInt {
        for descriptor in first..<min(getdtablesize(), Self.maxDescriptors) {
            posix_spawn_file_actions_addclose(actions, descriptor)
        }
        return Self.lock.withLock { _ in start(actions) }
    }

    /// Waits until no child process has a copy of a descriptor that the caller has closed.
    ///
    /// A starting child briefly holds all descriptors, even those with `FD_CLOEXEC`, which delays the effect of `close`.
    package static func waitForPendingSpawn() { Self.lock.withLock { _ in } }
}
