import Glibc
import NIOCore

/// Releases the memory of NIOSSL's two buffers while their connection is idle.
///
/// NIOSSL keeps an encrypted output buffer and a decrypted input buffer for a connection's lifetime: 64 KiB or more
/// after a large message. It cannot free them, but passes both along the pipeline. This type keeps a reference to each
/// and uses `madvise` to drop the pages that are no longer read.
///
/// The reference is dropped before NIOSSL is called, to avoid a harmless copy-on-write. Confined to its event loop.
final class TLSBufferReclaimer {
    /// Nanoseconds between idle checks.
    private static let interval: UInt64 = 1_000_000_000
    private static let pageSize: Int = Int(getpagesize())

    /// A reference to NIOSSL's encrypted output buffer or decrypted input buffer.
    private struct TrackedBuffer {
        var copy: ByteBuffer?
        /// Whether the buffer may have resident pages.
        ///
        /// Even a new one may reuse dirty pages.
        var mayHaveResidentPages = true

        /// Keeps a reference to the buffer if it may have pages to release, and returns whether it did.
        mutating func track(_ buffer: ByteBuffer) -> Bool {
            guard buffer.writerIndex > (self.mayHaveResidentPages ? 0 : TLSBufferReclaimer.pageSize) else {
                return false
            }
            self.copy = buffer
            self.mayHaveResidentPages = true
            return true
        }

        /// Releases the whole pages after the first `kept` bytes.
        ///
        /// They read as zeros afterwards.
        mutating func releasePages(keeping kept: Int) {
            self.copy.take()?.withVeryUnsafeBytes { bytes in
                let (address, size) = (Int(bitPattern: bytes.baseAddress), TLSBufferReclaimer.pageSize)
                let (start, end) = ((address + kept + size - 1) / size * size, (address + bytes.count) / size * size)
                if start < end { madvise(UnsafeMutableRawPointer(bitPattern: start), end - start, MADV_DONTNEED) }
                self.mayHaveResidentPages = kept > size
            }
        }
    }

    private let socket: SocketConnection
    private var output = TrackedBuffer()
    private var input = TrackedBuffer()
    /// Whether a buffer was tracked since the last check.
    private var wasUsedSinceLastCheck = false
    /// The timer of the next idle check, if any.
    private var timerID: UInt64?

    /// Creates a reclaimer for a socket that only NIOSSL may write to from now on.
    init(of socket: SocketConnection) { self.socket = socket }

    /// Called before NIOSSL encrypts.
    func willEncrypt() { self.output.copy = nil }

    /// Called with the buffer that NIOSSL wrote to the socket.
    func didEncrypt(_ buffer: ByteBuffer) { if self.output.track(buffer) { self.checkLater() } }

    /// Called before NIOSSL decrypts.
    func willDecrypt() { self.input.copy = nil }

    /// Called with the buffer that NIOSSL decrypted.
    func didDecrypt(_ buffer: ByteBuffer) { if self.input.track(buffer) { self.checkLater() } }

    /// Cancels the pending idle check.
    func cancelIdleCheck() { if let timerID = self.timerID.take() { self.socket.loop.cancelTimer(timerID) } }

    private func checkLater() {
        self.wasUsedSinceLastCheck = true
        if self.timerID == nil { self.scheduleCheck() }
    }

    private func scheduleCheck() {
        self.timerID = self.socket.loop.setTimer(at: NIODeadline.now().uptimeNanoseconds + Self.interval) {
            self.releasePagesIfIdle()
        }
    }

    /// Releases the pages unless the connection was used since the last check or has queued output.
    func releasePagesIfIdle() {
        self.cancelIdleCheck()
        // Queued writes still reference slices of NIOSSL's output buffer, so its pages cannot be released yet.
        guard !self.wasUsedSinceLastCheck, self.socket.queuedBytes == 0 else {
            self.wasUsedSinceLastCheck = false
            return self.scheduleCheck()
        }
        self.output.releasePages(keeping: 0)
        // The last input, such as a partial request head, may still be referenced.
        self.input.releasePages(keeping: self.input.copy?.writerIndex ?? 0)
    }
}
