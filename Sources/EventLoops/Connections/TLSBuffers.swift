import Glibc
import NIOCore

/// Gives the memory of the TLS library's two buffers back to the system while their connection is idle.
///
/// swift-nio-ssl keeps a buffer for encrypted output and one for decrypted input as long as a connection lasts: 64 KiB or more after
/// a large message. It has no call to free them, but it passes both along the pipeline. This type keeps a copy of each, and tells
/// the kernel to drop the pages whose bytes nobody can read any more.
///
/// A copy shares the library's memory, and keeps everybody from writing to it. So it is given up before the library is called;
/// where it is not, the library takes new memory, and nothing is lost. Confined to its event loop.
final class TLSBuffers {
    /// Nanoseconds between two checks whether the connection was used.
    private static let interval: UInt64 = 1_000_000_000
    private static let pageSize: Int = Int(getpagesize())

    /// One of the two buffers.
    private struct Side {
        var copy: ByteBuffer?
        /// Whether it may have pages to give back; a new buffer may lie on pages that were used before.
        var hasPages = true

        /// Keeps a copy of a buffer if that is worth while, and returns whether it is.
        mutating func note(_ buffer: ByteBuffer) -> Bool {
            guard buffer.writerIndex > (self.hasPages ? 0 : TLSBuffers.pageSize) else { return false }
            self.copy = buffer
            self.hasPages = true
            return true
        }

        /// Gives back the whole pages behind so many bytes; they read as zeros afterwards.
        mutating func giveBack(keeping kept: Int) {
            self.copy.take()?.withVeryUnsafeBytes { bytes in
                let (address, size) = (Int(bitPattern: bytes.baseAddress), TLSBuffers.pageSize)
                let (start, end) = ((address + kept + size - 1) / size * size, (address + bytes.count) / size * size)
                if start < end { madvise(UnsafeMutableRawPointer(bitPattern: start), end - start, MADV_DONTNEED) }
                self.hasPages = kept > size
            }
        }
    }

    private let socket: SocketConnection
    private var output = Side()
    private var input = Side()
    /// Whether a buffer was noted since the last check.
    private var wasUsed = false
    /// The number of the next check; nil for none.
    private var alarm: UInt64?

    /// `socket`: From now on only the TLS library may write to it.
    init(of socket: SocketConnection) { self.socket = socket }

    /// The library is about to encrypt.
    func willEncrypt() { self.output.copy = nil }

    /// The library has written these bytes to the socket.
    func encrypted(_ buffer: ByteBuffer) { if self.output.note(buffer) { self.checkLater() } }

    /// The library is about to decrypt.
    func willDecrypt() { self.input.copy = nil }

    /// The library has delivered these bytes.
    func decrypted(_ buffer: ByteBuffer) { if self.input.note(buffer) { self.checkLater() } }

    /// The connection is over.
    func end() { if let alarm = self.alarm.take() { self.socket.loop.removeAlarm(alarm) } }

    private func checkLater() {
        self.wasUsed = true
        if self.alarm == nil { self.setAlarm() }
    }

    private func setAlarm() {
        self.alarm = self.socket.loop.setAlarm(at: NIODeadline.now().uptimeNanoseconds + Self.interval) { self.check() }
    }

    /// Gives the pages back unless the connection was used since the last check, or has output that waits.
    func check() {
        self.end()
        // The socket's queue has slices of the output buffer.
        guard !self.wasUsed, self.socket.queuedBytes == 0 else {
            self.wasUsed = false
            return self.setAlarm()
        }
        self.output.giveBack(keeping: 0)
        // The input that was delivered last may still wait somewhere, such as the beginning of a head.
        self.input.giveBack(keeping: self.input.copy?.writerIndex ?? 0)
    }
}
