package import Glibc
import Synchronization

/// Starts child processes that do not keep the sockets, pipes and file locks of other tests open.
package enum ProcessSpawner {
    private typealias CloseFrom = @convention(c) (UnsafeMutablePointer<posix_spawn_file_actions_t>, CInt) -> CInt

    private static let lock = Mutex(())

    /// Starts a child process that closes all descriptors from `first` on.
    ///
    /// `start` must call `posix_spawn` with the file actions that it receives, and return the result.
    package static func spawn(
        _ actions: UnsafeMutablePointer<posix_spawn_file_actions_t>,
        closingFrom first: CInt,
        _ start: (UnsafeMutablePointer<posix_spawn_file_actions_t>) -> CInt
    ) -> CInt {
        // Glibc declares this function only with `_GNU_SOURCE`.
        guard let symbol = dlsym(nil, "posix_spawn_file_actions_addclosefrom_np") else { return ENOSYS }
        let code: CInt = unsafeBitCast(symbol, to: CloseFrom.self)(actions, first)
        return code == 0 ? Self.lock.withLock { _ in start(actions) } : code
    }

    /// Waits until no child process has a copy of a descriptor that the caller has closed.
    ///
    /// A starting child briefly holds all descriptors, even those with `FD_CLOEXEC`, which delays the effect of `close`.
    package static func waitForPendingSpawn() { Self.lock.withLock { _ in } }
}
