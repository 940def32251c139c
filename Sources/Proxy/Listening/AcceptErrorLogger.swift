import Logging
import NIOConcurrencyHelpers
import NIOCore

/// Logs a listener's accept errors, at most once a minute.
final class AcceptErrorLogger: Sendable {
    /// The minimum interval between accept error log messages, in nanoseconds.
    private static let interval: UInt64 = 60_000_000_000

    private let listener: String
    private let logger: Logger
    private let lastLogged = NIOLockedValueBox<UInt64?>(nil)

    init(listener: String, logger: Logger) {
        self.listener = listener
        self.logger = logger
    }

    /// Logs that the listening socket was closed by an error.
    func logSocketClosed() {
        let metadata: Logger.Metadata = ["listener": "\(self.listener)"]
        self.logger.error("listening socket failed; restart the node", metadata: metadata)
    }

    func logFailure(_ failure: IOError, now: UInt64 = NIODeadline.now().uptimeNanoseconds) {
        let isDue = self.lastLogged.withLockedValue { last in
            if let last, now &- last < Self.interval { return false }
            last = now
            return true
        }
        guard isDue else { return }
        self.logger.error(
            "cannot accept connections: raise LimitNOFILE= or lower the number of connections",
            metadata: ["listener": "\(self.listener)", "error": "\(failure)"]
        )
    }
}
