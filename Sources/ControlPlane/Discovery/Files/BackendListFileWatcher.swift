import ApusConfiguration
import Base
import Synchronization

/// Polls backend list files and rereads each one when it changes.
final class BackendListFileWatcher: Sendable {
    /// A callback that receives the backend list read from a file, or the reason why it could not be read.
    typealias ResultHandler = @Sendable (_ path: String, _ entries: DiscoveryResult<BackendListEntry>) -> Void

    private static let debounce = FilePoller.Debounce.quietPeriod(.milliseconds(50), maxDelay: .seconds(1))

    private struct PolledFile {
        var poller: FilePoller
        var result: DiscoveryResult<BackendListEntry>?
    }

    private struct State {
        /// The last-read state of each backend list file, by path.
        var filesByPath: [String: PolledFile] = [:]
        /// The paths of the backend list files that are waiting to be checked for changes.
        var pendingPaths: [String] = []
    }

    private let queue: BlockingQueue = BlockingQueue(maxThreads: 256)
    private let state = Mutex(State())

    /// Checks files sequentially on a background thread.
    ///
    /// Call this regularly with the files that are due. A file on a hung disk blocks only its thread; the next call
    /// continues on another thread.
    func checkFiles(at paths: [String], onResult handler: @escaping ResultHandler) {
        let hasWork = state.withLock { state in
            state.pendingPaths += paths
            return !state.pendingPaths.isEmpty
        }
        // If no thread can be created, the files stay queued until the next poll.
        if hasWork { queue.run({ self.checkPendingFiles(handler) }, completion: { _ in }) }
    }

    /// Evicts the cached state of all files except those at the given paths.
    func forgetFiles(except paths: Set<String>) {
        state.withLock { state in
            state.filesByPath = state.filesByPath.filter { paths.contains($0.key) }
        }
    }

    // MARK: Background thread

    private func checkPendingFiles(_ handler: ResultHandler) {
        var later: [String] = []
        while let path = state.withLock({ $0.pendingPaths.popLast() }) {
            if let result = loadBackendList(of: path) { handler(path, result) } else { later.append(path) }
        }
        if !later.isEmpty { state.withLock { $0.pendingPaths += later } }
    }

    /// Loads the backend list from a file.
    ///
    /// Returns nil if the file may still be being written and must be checked again.
    private func loadBackendList(of path: String) -> DiscoveryResult<BackendListEntry>? {
        var file =
            state.withLock { $0.filesByPath[path] }
            ?? PolledFile(poller: FilePoller(path: path, debounce: Self.debounce))
        let status = file.poller.poll()
        if status == .changed { file.result = BackendListFile(path: path).result }
        state.withLock { [file] in $0.filesByPath[path] = file }
        return status == .pending ? nil : file.result
    }
}
