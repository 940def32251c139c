import Base
import CLinux
import Glibc
import NIOCore

/// The pipe through which an event loop moves bytes from one socket to another with splice(2).
///
/// All connections of the loop share it, so each must leave it empty.
///
/// Confined to its event loop.
final class SplicePipe {
    /// The time after which the pipe is closed, and after which a failure to open or use it is forgotten.
    private static let lifetime: TimeAmount = .seconds(1)
    /// The requested capacity in bytes; a packet takes up a whole page of it, however small it is.
    private static let preferredCapacity: CInt = 262_144
    /// The smallest useful capacity in bytes; a user above `fs.pipe-user-pages-soft` gets only two pages.
    private static let minCapacity: CInt = 65_536

    private var ends: (read: CInt, write: CInt)?
    private var isTimerSet: Bool = false

    deinit { self.close() }

    var isOpen: Bool { self.ends != nil }

    /// Opens the pipe if necessary; returns false if the caller has to copy.
    func prepare(on loop: EpollEventLoop) -> Bool {
        guard !self.isTimerSet else { return self.isOpen }
        self.isTimerSet = true
        _ = loop.setTimer(at: (NIODeadline.now() + Self.lifetime).uptimeNanoseconds) {
            self.isTimerSet = false
            self.close()
        }
        self.open()
        return self.isOpen
    }

    private func open() {
        var ends: [CInt] = [-1, -1]
        guard clinux_pipe(&ends, O_CLOEXEC | O_NONBLOCK) == 0 else { return }
        self.ends = (ends[0], ends[1])
        // splice(2) has no counterpart of MSG_NOSIGNAL.
        signal(SIGPIPE, SIG_IGN)
        _ = fcntl(ends[1], CLINUX_SET_PIPE_SIZE, Self.preferredCapacity)
        if !DescriptorBudget.isSpare(ends[1]) || fcntl(ends[1], CLINUX_GET_PIPE_SIZE) < Self.minCapacity {
            self.close()
        }
    }

    /// Closes the pipe, which discards its contents.
    func close() {
        guard let ends = self.ends.take() else { return }
        Glibc.close(ends.read)
        Glibc.close(ends.write)
    }

    /// Whether an errno of splice(2) says nothing about the socket, as when a system call filter denies the call.
    static func isUnavailable(_ code: CInt) -> Bool {
        code == EPERM || code == ENOSYS || code == EINVAL || code == ENOMEM
    }

    /// Moves up to `count` received bytes into the pipe; returns their number, or -1 with `errno` set.
    func fill(_ count: Int, from socket: CInt) -> Int { self.splice(count, from: socket, to: self.ends?.write ?? -1) }

    /// Sends up to `count` bytes from the pipe; returns their number, or -1 with `errno` set.
    func send(_ count: Int, to socket: CInt) -> Int { self.splice(count, from: self.ends?.read ?? -1, to: socket) }

    private func splice(_ count: Int, from source: CInt, to target: CInt) -> Int {
        clinux_splice(source, nil, target, nil, UInt(count), CLINUX_SPLICE_NONBLOCK)
    }

    /// Empties the pipe, which holds `count` bytes; returns nil if they are lost.
    func take(_ count: Int) -> ByteBuffer? {
        var bytes: ByteBuffer = ByteBufferAllocator().buffer(capacity: count)
        bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: count) {
            max(0, read(self.ends?.read ?? -1, $0.baseAddress, count))
        }
        if bytes.readableBytes == count { return bytes }
        self.close()
        return nil
    }
}
