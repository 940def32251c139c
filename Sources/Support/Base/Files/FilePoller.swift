/// Detects changes to a file by comparing its metadata.
///
/// This notices every way to change a file: writing it, replacing it with `mv`, and redirecting a symbolic link, as
/// Kubernetes does for a ConfigMap. It also works where the kernel reports no changes, such as on network disks.
package struct FilePoller: Sendable {
    /// When to report a change that is so recent that the writer may not have finished.
    package enum Debounce: Sendable {
        /// No debouncing: a file change is reported by the first poll that sees it.
        case none
        /// Waits until the file is no longer recently modified, but reports a new file at once.
        case whileRecentlyModified
        /// Waits until the file has stayed unchanged for a period, but no longer than `maxDelay`.
        case quietPeriod(Duration, maxDelay: Duration)
    }

    package enum Status: Sendable {
        case unchanged
        /// The file has changed, and a later poll will report it.
        case pending
        case changed
    }

    /// A series of writes that has not been reported yet.
    private struct PendingChange {
        var stamp: FileChangeStamp
        var firstSeen: ContinuousClock.Instant
        var lastSeen: ContinuousClock.Instant
    }

    package let path: String
    private let debounce: Debounce
    private var hasReportedInitialState = false
    private var lastReportedStamp: FileChangeStamp?
    private var pendingChange: PendingChange?

    /// Creates a poller that reports the file's initial state as a change, even if the file is missing.
    package init(path: String, debounce: Debounce = .none) {
        (self.path, self.debounce) = (path, debounce)
    }

    /// Whether the file was missing at the last reported change.
    package var isMissing: Bool { self.lastReportedStamp == nil }

    /// Checks the file, blocking the thread.
    ///
    /// Read the file after this call, so that the next poll detects a write that overlaps the read.
    package mutating func poll(at now: ContinuousClock.Instant = .now) -> Status {
        let stamp = FileChangeStamp(path: self.path)
        return self.update(to: stamp, isRecentlyModified: stamp?.isRecentlyModified == true, at: now)
    }

    /// Compares the file's current metadata with the last reported metadata.
    mutating func update(to stamp: FileChangeStamp?, isRecentlyModified: Bool, at now: ContinuousClock.Instant)
        -> Status
    {
        if self.hasReportedInitialState, stamp == self.lastReportedStamp {
            self.pendingChange = nil
            return .unchanged
        }
        if let stamp, isRecentlyModified, self.shouldWait(for: stamp, at: now) { return .pending }
        (self.hasReportedInitialState, self.lastReportedStamp, self.pendingChange) = (true, stamp, nil)
        return .changed
    }

    private mutating func shouldWait(for stamp: FileChangeStamp, at now: ContinuousClock.Instant) -> Bool {
        switch self.debounce {
        case .none: return false
        case .whileRecentlyModified: return !self.isMissing
        case .quietPeriod(let period, let maxDelay):
            var change = self.pendingChange ?? PendingChange(stamp: stamp, firstSeen: now, lastSeen: now)
            if change.stamp != stamp { (change.stamp, change.lastSeen) = (stamp, now) }
            self.pendingChange = change
            return now - change.lastSeen < period && now - change.firstSeen < maxDelay
        }
    }
}
