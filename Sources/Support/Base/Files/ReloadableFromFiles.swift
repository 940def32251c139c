import Glibc
import Synchronization

/// An object that is loaded from files and reloaded when they change.
package protocol ReloadableFromFiles: Sendable {
    /// The files, and their state when they were last read.
    var changeTracker: FileChangeTracker { get }

    /// Reloads the files, blocking the thread.
    ///
    /// If one is invalid, throws and keeps the current state.
    func load() throws
}

/// The metadata of watched files at their last read, used to detect changes.
package final class FileChangeTracker: Sendable {
    fileprivate struct State {
        var pollers: [FilePoller]
        /// Whether the last reload of changed files failed and the error has not been reported yet.
        var hasUnreportedError = false
        /// Why the files on disk could not be loaded, if the last attempt failed.
        var error: String?

        /// Polls all watched files and returns whether any has changed.
        mutating func poll() -> Bool {
            self.pollers.indices.map { self.pollers[$0].poll() }.contains(.changed)
        }
    }

    fileprivate let state: Mutex<State>
    /// The queue of the file systems that hold the files.
    fileprivate let queue: BlockingQueue
    fileprivate let isBusy: Atomic<Bool> = Atomic(false)

    /// Why the files cannot be loaded, once that has been reported.
    package var error: String? { self.state.withLock { $0.hasUnreportedError ? nil : $0.error } }

    /// Records the current metadata of the files, which the caller reads next.
    package init(_ files: [String]) {
        var state = State(pollers: Set(files).map { FilePoller(path: $0) })
        _ = state.poll()
        self.state = Mutex(state)
        let devices: Set<dev_t> = Set(
            files.map { path in
                var status = stat()
                return stat(path, &status) == 0 ? status.st_dev : 0
            }
        )
        self.queue = .shared(for: "devices \(devices.sorted())", maxThreads: 4)
    }
}

/// The result of checking watched files for changes and reloading them.
package enum FileReloadResult: Equatable {
    case none
    /// The files were reloaded.
    case reloaded
    /// The files are invalid and the previous state stays in use.
    ///
    /// Reported once per change.
    case rejected(String)
}

extension ReloadableFromFiles {
    /// Loads the files for the first time; after an error, every check tries again.
    package func loadIfPossible() {
        do {
            try self.load()
        } catch {
            self.changeTracker.state.withLock { $0.error = "\(error)" }
        }
    }

    /// Reloads changed files on another thread and passes on the result there, unless the previous check is still running.
    package func reloadInBackground(then handle: @escaping @Sendable (FileReloadResult) -> Void) {
        let tracker: FileChangeTracker = self.changeTracker
        guard !tracker.isBusy.exchange(true, ordering: .acquiring) else { return }
        tracker.queue.run {
            handle(self.reloadIfChanged())
        } completion: { _ in
            tracker.isBusy.store(false, ordering: .releasing)
        }
    }

    /// Reloads the files if they have changed; blocks.
    ///
    /// A certificate and its key are rarely replaced atomically, so an error is reported only if it persists until the
    /// next check. Every check retries after an error, since its cause may go away without the files changing.
    package func reloadIfChanged() -> FileReloadResult {
        let (isChanged, isStale) = self.changeTracker.state.withLock { changeTracker in
            (changeTracker.poll(), changeTracker.error != nil)
        }
        guard isChanged || isStale else { return .none }
        do {
            try self.load()
            self.changeTracker.state.withLock { changeTracker in
                changeTracker.error = nil
                changeTracker.hasUnreportedError = false
            }
            return .reloaded
        } catch {
            return self.changeTracker.state.withLock { changeTracker in
                let shouldReport = !isChanged && changeTracker.hasUnreportedError
                changeTracker.error = "\(error)"
                changeTracker.hasUnreportedError = isChanged
                return shouldReport ? .rejected("\(error)") : .none
            }
        }
    }
}
