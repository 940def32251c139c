import EventLoops
import NIOCore
import Routing

/// Detects clients that transfer just enough data to evade timeouts (Slowloris and slow-read attacks).
enum SlowClientGuard {
    /// Returns false if `receivedBytes`, the body size so far, is below the minimum rate.
    static func meetsMinimumUploadRate(_ exchange: Exchange, receivedBytes: UInt64, now: UInt64) -> Bool {
        let rate = exchange.snapshot.settings.limitsAndTimeouts.minTransferRate
        guard rate > 0 else { return true }
        let extras = exchange.ensureExtras()
        var tracker =
            extras.uploadRateTracker
            ?? MinimumTransferRateTracker(minBytesPerSecond: rate, gracePeriod: exchange.bodyReadTimeout)
        tracker.endWaitingForClient(now: now)
        if exchange.upstream?.isWritable != false { tracker.beginWaitingForClient(now: now) }
        extras.uploadRateTracker = tracker
        return !tracker.isTooSlow(transferredBytes: receivedBytes)
    }

    /// Checks the download rate when writability changes.
    ///
    /// Aborts the connection and returns false if it is too low.
    static func enforceMinimumDownloadRate(_ exchange: Exchange, now: UInt64) -> Bool {
        let connection = exchange.connection
        let rate = exchange.snapshot.settings.limitsAndTimeouts.minTransferRate
        guard rate > 0, exchange.stateMachine.response == .receivingBody else { return true }
        let extras = exchange.ensureExtras()
        var tracker =
            extras.downloadRateTracker
            ?? MinimumTransferRateTracker(
                minBytesPerSecond: rate,
                gracePeriod: exchange.snapshot.settings.limitsAndTimeouts.idleTimeout
            )
        if connection.isWritable {
            tracker.endWaitingForClient(now: now)
        } else {
            tracker.beginWaitingForClient(now: now)
        }
        extras.downloadRateTracker = tracker
        guard connection.isWritable, tracker.isTooSlow(transferredBytes: self.deliveredByteCount(of: exchange)) else {
            return true
        }
        exchange.abort(.clientStalled, now: now)
        return false
    }

    /// Extends the deadline and returns true if output is pending and some has been sent since the last call.
    static func extendDeadlineIfOutputProgressed(_ client: ClientConnection, now: UInt64) -> Bool {
        let isPending =
            client.queuedOutputBytes > 0
            || (client.closeState == .lingering && self.hasUndeliveredData(client.connection))
        return isPending && self.extendDeadlineIfClientIsReading(client, now: now)
    }

    /// Whether a closing connection has unacknowledged data besides its FIN, which the kernel counts as one byte.
    static func hasUndeliveredData(_ connection: Connection?) -> Bool { (connection?.unacknowledgedBytes ?? 0) > 1 }

    /// Whether a client that has read `bytesRead` bytes during one idle timeout is fast enough.
    static func isReadingFastEnough(_ bytesRead: Int, on listener: PerLoopListenerState) -> Bool {
        let wanted =
            Double(listener.current.settings.limitsAndTimeouts.minTransferRate)
            * Double(listener.current.settings.limitsAndTimeouts.idleTimeout) / 1e9
        return bytesRead > 0 && Double(bytesRead) >= wanted
    }

    /// Extends the deadline and returns true if the client has read enough since the last call.
    static func extendDeadlineIfClientIsReading(_ client: ClientConnection, now: UInt64) -> Bool {
        let left = client.connection?.unacknowledgedBytes ?? 0
        let before = client.queuedBytesAtLastCheck
        guard left != before else { return false }
        client.queuedBytesAtLastCheck = left
        let listener = client.listener
        if let exchange = client.exchange {
            guard self.meetsMinimumDownloadRate(exchange, now: now) else { return false }
        } else if left < before {
            // The exchange has ended and its rate tracker with it, so check how many bytes the client has read since
            // the last call.
            guard self.isReadingFastEnough(before - left, on: listener) else { return false }
        }
        client.setDeadline(
            client.deadlinePurpose,
            now: now,
            after: listener.current.settings.limitsAndTimeouts.idleTimeout
        )
        return true
    }

    /// Checks the download rate of a client that has made some progress.
    ///
    /// The rate is otherwise checked only when the connection becomes writable, which may never happen for a slow
    /// client.
    private static func meetsMinimumDownloadRate(_ exchange: Exchange, now: UInt64) -> Bool {
        guard var tracker = exchange.extras?.downloadRateTracker else { return true }
        tracker.endWaitingForClient(now: now)
        return !tracker.isTooSlow(transferredBytes: self.deliveredByteCount(of: exchange))
    }

    /// Returns the number of response bytes that have left the output queue.
    private static func deliveredByteCount(of exchange: Exchange) -> UInt64 {
        UInt64(max(0, Int(clamping: exchange.stats.bytesOut) - exchange.connection.queuedOutputBytes))
    }
}
