import Synchronization

/// The files in a node's state directory whose last save failed, each of which is a `state_file` problem.
package final class StateFileProblems: Sendable {
    private struct Failure {
        var error: String
        var retry: (@Sendable () -> Void)?
    }

    private let failuresByPath: Mutex<[String: Failure]> = Mutex([:])

    package init() {}

    /// The errors of the unsaved files, ordered by path.
    package var errors: [String] { self.failuresByPath.withLock { $0.sorted { $0.key < $1.key }.map(\.value.error) } }

    /// Records the result of a save.
    ///
    /// - Parameters:
    ///   - error: `FILE: CAUSE`, or nil if the file is saved or no longer needed.
    ///   - path: The file or directory that holds the state.
    ///   - retry: Saves again and records the result, if the file's owner does not retry by itself. It may block.
    package func record(_ error: String?, for path: String, retry: (@Sendable () -> Void)? = nil) {
        self.failuresByPath.withLock { $0[path] = error.map { Failure(error: $0, retry: retry) } }
    }

    /// Retries the failed saves that their owners do not retry.
    package func retry() async {
        for path in self.failuresByPath.withLock({ $0.filter { $0.value.retry != nil }.keys }) {
            try? await BlockingQueue.stateDirectory.run { self.failuresByPath.withLock { $0[path] }?.retry?() }
        }
    }

    /// Forgets all failures, and so releases the owners that their retries refer to.
    package func removeAll() { self.failuresByPath.withLock { $0 = [:] } }
}
