import Logging
import NIOConcurrencyHelpers
import NIOCore

/// Logs a listener's accept errors, at most once a minute.
final class AcceptErrorLogger: Sendable {
    /// The minimum interval between accept error log messages, in nanoseconds.
    private static let minLogInterval: UInt64 = 60_000_000_000

    private let listenerName: String
    private let logger: Logger
    private let lastLoggedAt = NIOLockedValueBox<UInt64?>(nil)

    init(listenerName: String, logger: Logger) {
        self.listenerName = listenerName
        self.logger = logger
    }

    /// Logs that the listening socket was closed by an error.
    func logSocketClosed() {
        let metadata: Logger.Metadata = ["listener": "\(self.listenerName)"]
        self.logger.error("listening socket failed; restart the node", metadata: metadata)
    }

    func logFailure(_ failure: IOError, now: UInt64 = NIODeadline.now().uptimeNanoseconds) {
        let isDue = self.lastLoggedAt.withLockedValue { last in
            if let last, now &- last < Self.minLogInterval { return false }
            last = now
            return true
        }
        guard isDue else { return }
        self.logger.error(
            "cannot accept connections: raise LimitNOFILE= or lower the number of connections",
            metadata: ["listener": "\(self.listenerName)", "error": "\(failure)"]
        )
    }
}
