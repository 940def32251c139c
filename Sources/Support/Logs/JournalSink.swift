import Base
import Glibc

/// Sends structured log messages to journald, one per datagram, in its native protocol.
///
/// Unlike libsystemd, this sink does not block when the journal's socket is full.
final class JournalSink: LogSink {
    static let defaultSocketPath = "/run/systemd/journal/socket"

    /// The journal's socket address; nil if the path is too long for a Unix socket.
    private let address: SocketAddressBytes?
    private var socket: CInt = -1

    init(path: String) {
        self.address = SocketAddressBytes(unixPath: path)
    }

    func open() throws(LogDestinationError) {
        guard self.socket < 0 else { return }
        guard self.address != nil else {
            throw LogDestinationError(failedOperation: "cannot reach the journal", errno: ENAMETOOLONG)
        }
        let type = CInt(SOCK_DGRAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue) | CInt(SOCK_NONBLOCK.rawValue)
        self.socket = Glibc.socket(AF_UNIX, type, 0)
        guard self.socket >= 0 else {
            throw LogDestinationError(failedOperation: "cannot reach the journal", errno: errno)
        }
    }

    func reopen() -> Bool { false }

    func close() {
        if self.socket >= 0 { Glibc.close(self.socket) }
        self.socket = -1
    }

    /// Sends without connecting, since a restarted journal may have a new socket at the same path.
    func write(_ bytes: UnsafeRawBufferPointer) -> LogWriteResult {
        let count =
            self.address?.withSockAddr { address, length in
                sendto(self.socket, bytes.baseAddress, bytes.count, CInt(MSG_NOSIGNAL), address, length)
            } ?? -1
        guard count < 0 else { return .wrote(bytes.count) }
        switch errno {
        case EINTR: return .wrote(0)
        case EAGAIN, ENOBUFS: return .busy
        case EMSGSIZE: return .rejected
        case let code: return .failed(code)
        }
    }

    /// Always resends the whole line after a failure, since a datagram is never partly sent.
    func partialLineRecovery() -> PartialLineRecovery { .rewrite }
}
