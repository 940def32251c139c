import Backends
import Base
import Logging
import NIOConcurrencyHelpers
import NIOCore

/// Logs a listener's accept errors, at most once a minute.
final class AcceptErrorLogger: Sendable {
    private let listenerName: String
    private let logger: Logger
    private let throttle = NIOLockedValueBox(LogThrottle<String>())

    init(listenerName: String, logger: Logger) {
        self.listenerName = listenerName
        self.logger = logger
    }

    /// Logs that the listening socket was closed by an error.
    func logSocketClosed() {
        let metadata: Logger.Metadata = ["listener": "\(self.listenerName)"]
        self.logger.error("listening socket failed; restart the node", metadata: metadata)
    }

    func logFailure(_ failure: IOError) {
        guard self.throttle.withLockedValue({ $0.allow(self.listenerName, at: PoolSupervisor.now) }) else { return }
        self.logger.error(
            "cannot accept connections: raise LimitNOFILE= or lower the number of connections",
            metadata: ["listener": "\(self.listenerName)", "error": "\(failure)"]
        )
    }
}
