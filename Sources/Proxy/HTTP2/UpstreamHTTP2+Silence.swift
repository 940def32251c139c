import EventLoops
import Glibc
import Multiplexing
import NIOCore

/// Backends that send nothing while exchanges are under way.
extension UpstreamHTTP2 {
    /// Checks whether the backend is still there, and schedules the next check.
    ///
    /// A backend that pauses keeps its exchanges as long as their timeouts allow, but gets no more of them. If its host does not
    /// even acknowledge what it is sent, it is gone: the connection and its exchanges fail.
    func lookAtSilence(now: UInt64) {
        self.worker.timers.set(self, now: now, after: SilenceWatch.time)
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

    /// The backend has sent something.
    func heard() {
        self.silence.heard(isAnswer: self.session.pongs != self.pongs)
        self.pongs = self.session.pongs
        self.isAnswerAwaited = false
        guard self.isSilent else { return }
        self.isSilent = false
        if self.takesStreams { self.backend.connections.append(self) }
    }
}
