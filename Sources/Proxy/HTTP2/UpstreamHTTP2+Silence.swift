import EventLoops
import Glibc
import Multiplexing
import NIOCore

/// Detection of unresponsive backends.
extension UpstreamHTTP2 {
    /// Checks that the backend is alive, and schedules the next check.
    ///
    /// A stalled backend keeps its exchanges until they time out, but gets no new ones. If its host does not even
    /// acknowledge TCP data, the connection and its exchanges fail.
    func lookAtSilence(now: UInt64) {
        self.worker.timers.set(self, now: now, after: HTTP2PingMonitor.time)
        let isAwaited = self.isAnswerAwaited || self.bytes.map { $0.untakenBytes > 0 } == true
        switch self.silence.look(isAwaited: isAwaited, now: now) {
        case .none: break
        case .ask:
            self.session.ping()
            self.flushLater()
        case .giveUp:
            if self.bytes?.isUnreachable == true {
                self.fail(IOError(errnoCode: ETIMEDOUT, reason: "HTTP/2"))
            } else {
                self.isSilent = true
                self.lane.remove(self)
            }
        }
    }

    /// Records activity from the backend, and returns the connection to the pool if it was unresponsive.
    func heard() {
        self.silence.heard(isAnswer: self.session.pongs != self.pongs)
        self.pongs = self.session.pongs
        self.isAnswerAwaited = false
        guard self.isSilent else { return }
        self.isSilent = false
        if self.takesStreams { self.backend.connections.append(self) }
    }
}
