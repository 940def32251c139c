import ApusConfiguration
import Base
import Synchronization

/// Reads files with lists of backends, each again only when it has changed.
///
/// Checking the metadata at the path notices every way to change a file: writing it, replacing it by `mv`, and redirecting a
/// symbolic link, as Kubernetes does for a ConfigMap. It also works where the system reports no changes, such as on network
/// disks.
final class BackendFileWatcher: Sendable {
    /// Receives the current list from a file.
    typealias Handler = @Sendable (_ path: String, _ answer: DiscoveryResult<BackendListEntry>) -> Void

    /// How long a recently written file has to stay unchanged before it is read, since the writer may not have finished.
    private static let settleTime = Duration.milliseconds(50)
    /// The time after which a file is read even if it keeps changing.
    private static let maxSettleTime = Duration.seconds(1)

    /// A file that is being written, or was recently.
    private struct ChangingFile {
        /// The file's metadata after the last change.
        var stamp: FileStamp
        /// When the most recent change to the file was detected.
        var lastChangeTime: ContinuousClock.Instant
        /// When the first change in the current burst of writes was detected.
        var firstChangeTime: ContinuousClock.Instant
    }

    private struct State {
        /// The files as of their last reads, by path.
        var filesByPath: [String: BackendFile] = [:]
        var unsettled: [String: ChangingFile] = [:]
        /// The paths of files that are still to be checked.
        var pendingPaths: [String] = []

        /// Whether a changed file may be read: it was not written recently, or has stayed unchanged for a moment.
        mutating func checkSettled(_ path: String, _ stamp: FileStamp?, at now: ContinuousClock.Instant) -> Bool {
            var file = unsettled.removeValue(forKey: path)
            guard let stamp, stamp.isRecentlyModified else { return true }
            if file?.stamp != stamp {
                file = ChangingFile(stamp: stamp, lastChangeTime: now, firstChangeTime: file?.firstChangeTime ?? now)
            }
            guard let file, now - file.lastChangeTime < settleTime, now - file.firstChangeTime < maxSettleTime else {
                return true
            }
            unsettled[path] = file
            return false
        }
    }

    private let state = Mutex(State())

    /// Checks files sequentially on a background thread.
    ///
    /// Call this regularly with the files that are due. A file on a hung disk blocks only its thread; the next call
    /// continues on another thread.
    func check(at paths: [String], onResult listener: @escaping Handler) {
        let hasWork = state.withLock { state in
            state.pendingPaths += paths
            return !state.pendingPaths.isEmpty
        }
        // If no thread can be created, the files wait for the next call.
        if hasWork { _ = BlockingWorkThread.start { self.checkPendingFiles(listener) } }
    }

    /// Evicts the cached state of all files except those at the given paths.
    func retainOnly(_ paths: Set<String>) {
        state.withLock { state in
            state.filesByPath = state.filesByPath.filter { paths.contains($0.key) }
            state.unsettled = state.unsettled.filter { paths.contains($0.key) }
        }
    }

    // MARK: Background thread

    private func checkPendingFiles(_ listener: Handler) {
        var later: [String] = []
        while let path = state.withLock({ $0.pendingPaths.popLast() }) {
            if let result = loadList(of: path) { listener(path, result) } else { later.append(path) }
        }
        if !later.isEmpty { state.withLock { $0.pendingPaths += later } }
    }

    /// Loads the backend list from a file.
    ///
    /// Returns nil if the file may still be being written and must be checked again.
    private func loadList(of path: String) -> DiscoveryResult<BackendListEntry>? {
        let stamp = FileStamp(path: path)
        let (known, isSettled) = state.withLock { state -> (BackendFile?, Bool) in
            if let known = state.filesByPath[path], known.stamp == stamp { return (known, true) }
            return (nil, state.checkSettled(path, stamp, at: .now))
        }
        if let known { return known.result }
        guard isSettled else { return nil }
        let file = BackendFile(path: path)
        state.withLock { $0.filesByPath[path] = file }
        return file.result
    }
}

extension BlockingWorkThread {
    /// Runs blocking work on a separate thread and returns its result, or nil if no thread can be created.
    static func value<Value: Sendable>(of work: @escaping @Sendable () -> Value) async -> Value? {
        await withCheckedContinuation { continuation in
            if !start({ continuation.resume(returning: work()) }) { continuation.resume(returning: nil) }
        }
    }
}
