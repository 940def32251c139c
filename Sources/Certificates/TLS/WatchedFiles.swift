import Base
package import NIOConcurrencyHelpers

/// An object that is loaded from files and reloaded when they change.
package protocol WatchedFiles: Sendable {
    /// The files, and their state when they were last read.
    var watch: NIOLockedValueBox<FileWatch> { get }

    /// Reloads the files, blocking the thread.
    ///
    /// If one is invalid, throws and keeps the current state.
    func load() throws
}

/// Watched files that contain certificates or CRLs, which expire.
package protocol ExpiringFiles: WatchedFiles {
    /// Returns warnings, with remedies, for anything close to expiry at `now`, in Unix seconds.
    func expiryWarnings(at now: Int) -> [String]
}

/// The metadata of watched files at their last read, used to detect changes.
package struct FileWatch: Sendable {
    fileprivate var fileStamps: [String: FileStamp?]
    /// Whether the last reload of changed files failed and the error has not been reported yet.
    fileprivate var hasUnreportedError = false
    /// Whether the loaded state is older than the files.
    fileprivate var isStale = false

    package init(_ files: [String]) {
        self.fileStamps = Dictionary(files.map { ($0, FileStamp(path: $0)) }, uniquingKeysWith: { first, _ in first })
    }

    /// Checks all files again; returns whether one has changed.
    fileprivate mutating func poll() -> Bool {
        var isChanged = false
        for path in self.fileStamps.keys {
            let stamp = FileStamp(path: path)
            if self.fileStamps[path] != .some(stamp) {
                self.fileStamps[path] = .some(stamp)
                isChanged = true
            }
        }
        return isChanged
    }
}

/// The result of checking the files.
package enum FileChange: Equatable {
    case none
    /// The files were reloaded.
    case reloaded
    /// The files are invalid and the previous state stays in use.
    ///
    /// Reported once per change.
    case rejected(String)
}

extension WatchedFiles {
    /// Reloads the files if they have changed; blocks.
    ///
    /// A certificate and its key are rarely replaced atomically, so an error is reported only if it persists until the
    /// next check. Every check retries after an error, since its cause may go away without the files changing.
    package func reloadIfChanged() -> FileChange {
        let (isChanged, isStale) = self.watch.withLockedValue { watch in (watch.poll(), watch.isStale) }
        guard isChanged || isStale else { return .none }
        do {
            try self.load()
            self.watch.withLockedValue { watch in
                watch.isStale = false
                watch.hasUnreportedError = false
            }
            return .reloaded
        } catch {
            return self.watch.withLockedValue { watch in
                let shouldReport = !isChanged && watch.hasUnreportedError
                watch.isStale = true
                watch.hasUnreportedError = isChanged
                return shouldReport ? .rejected("\(error)") : .none
            }
        }
    }
}
