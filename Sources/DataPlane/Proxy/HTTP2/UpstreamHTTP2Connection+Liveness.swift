import EventLoops
import Glibc
import Multiplexing
import NIOCore

/// Detection of unresponsive backends.
extension UpstreamHTTP2Connection {
    /// Checks that the backend is alive, and schedules the next check.
    ///
    /// A stalled backend keeps its exchanges until they time out, but gets no new ones. If its host does not even
    /// acknowledge TCP data, the connection and its exchanges fail.
    func checkLiveness(now: UInt64) {
        self.worker.timers.setDeadline(self, now: now, after: HTTP2PingMonitor.checkInterval)
        let isAwaited = self.isAwaitingResponse || self.transport.map { $0.unacknowledgedBytes > 0 } == true
        switch self.pingMonitor.checkLiveness(expectsData: isAwaited, now: now) {
        case .none: break
        case .ping:
            self.session.ping()
            self.scheduleFlush()
        case .markUnresponsive:
            if self.transport?.isPeerUnresponsive == true {
                self.fail(IOError(errnoCode: ETIMEDOUT, reason: "HTTP/2"))
            } else {
                self.isUnresponsive = true
                self.connectionPool.remove(self)
            }
        }
    }

    /// Records activity from the backend, and returns the connection to the pool if it was unresponsive.
    func markResponsive() {
        self.pingMonitor.dataReceived(isPingAck: self.session.pingAckCount != self.lastPingAckCount)
        self.lastPingAckCount = self.session.pingAckCount
        self.isAwaitingResponse = false
        guard self.isUnresponsive else { return }
        self.isUnresponsive = false
        if self.acceptsStreams { self.backend.http2Connections.append(self) }
    }
}
