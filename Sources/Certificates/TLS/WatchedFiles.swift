import Base
package import NIOConcurrencyHelpers

/// An object that is made from files, and updated when they change.
package protocol WatchedFiles: Sendable {
    /// The files, and their state when they were last read.
    var watch: NIOLockedValueBox<FileWatch> { get }

    /// Reads the files again and uses them; throws and changes nothing when one is bad. Blocks.
    func load() throws
}

/// Files with certificates, or with lists of these, which expire.
package protocol ExpiringFiles: WatchedFiles {
    /// What of them expires soon, each with its remedy, at a time in seconds since 1970.
    func expiryNotices(at now: Int) -> [String]
}

/// The state of files when they were read last.
package struct FileWatch: Sendable {
    fileprivate var stamps: [String: FileStamp?]
    /// Whether the last check found a change that could not be used, and that was not reported so far.
    fileprivate var untold = false
    /// Whether what is in use is older than the files.
    fileprivate var isStale = false

    package init(_ files: [String]) {
        self.stamps = Dictionary(files.map { ($0, FileStamp(path: $0)) }, uniquingKeysWith: { first, _ in first })
    }

    /// Checks all files again; returns whether one has changed.
    fileprivate mutating func look() -> Bool {
        var isChanged = false
        for path in self.stamps.keys {
            let stamp = FileStamp(path: path)
            if self.stamps[path] != .some(stamp) {
                self.stamps[path] = .some(stamp)
                isChanged = true
            }
        }
        return isChanged
    }
}

/// The result of checking the files.
package enum FileChange: Equatable {
    case none
    /// They were read again and are in use.
    case taken
    /// They are bad, and what was read before stays in use; reported once for each change.
    case refused(String)
}

extension WatchedFiles {
    /// Checks the files, and reads them when they have changed.
    ///
    /// Blocks. A certificate and its key are seldom replaced in one instant, so a change that cannot be used is reported only
    /// when it is still there at the next check. Until the files can be used every check reads them: what kept them from being
    /// read may end without a change of theirs.
    package func refresh() -> FileChange {
        let (isChanged, isStale) = self.watch.withLockedValue { watch in (watch.look(), watch.isStale) }
        guard isChanged || isStale else { return .none }
        do {
            try self.load()
            self.watch.withLockedValue { watch in
                watch.isStale = false
                watch.untold = false
            }
            return .taken
        } catch {
            return self.watch.withLockedValue { watch in
                let isNews = !isChanged && watch.untold
                watch.isStale = true
                watch.untold = isChanged
                return isNews ? .refused("\(error)") : .none
            }
        }
    }
}
