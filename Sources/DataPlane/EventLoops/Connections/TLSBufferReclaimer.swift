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
    /// The nanoseconds between checks for whether the TLS connection is idle.
    private static let idleCheckIntervalNanoseconds: UInt64 = 1_000_000_000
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
    private var encryptedOutput = TrackedBuffer()
    private var decryptedInput = TrackedBuffer()
    /// Whether NIOSSL has used one of its buffers since the last idle check.
    private var wasUsedSinceLastCheck = false
    /// The timer of the next idle check, if any.
    private var timerID: UInt64?

    /// Creates a reclaimer for a socket that only NIOSSL may write to from now on.
    init(of socket: SocketConnection) { self.socket = socket }

    /// Drops the reference to NIOSSL's output buffer before NIOSSL encrypts into it, to avoid a copy-on-write.
    func willEncrypt() { self.encryptedOutput.copy = nil }

    /// Called with the buffer that NIOSSL wrote to the socket.
    func didEncrypt(_ buffer: ByteBuffer) {
        if self.encryptedOutput.track(buffer) { self.markUsedAndScheduleIdleCheck() }
    }

    /// Drops the reference to NIOSSL's input buffer before NIOSSL decrypts into it, to avoid a copy-on-write.
    func willDecrypt() { self.decryptedInput.copy = nil }

    /// Called with the buffer that NIOSSL decrypted.
    func didDecrypt(_ buffer: ByteBuffer) {
        if self.decryptedInput.track(buffer) { self.markUsedAndScheduleIdleCheck() }
    }

    /// Cancels the pending idle check.
    func cancelIdleCheck() { if let timerID = self.timerID.take() { self.socket.loop.cancelTimer(timerID) } }

    private func markUsedAndScheduleIdleCheck() {
        self.wasUsedSinceLastCheck = true
        if self.timerID == nil { self.scheduleIdleCheck() }
    }

    private func scheduleIdleCheck() {
        self.timerID = self.socket.loop.setTimer(
            at: NIODeadline.now().uptimeNanoseconds + Self.idleCheckIntervalNanoseconds
        ) {
            self.releasePagesIfIdle()
        }
    }

    /// Releases the memory pages of NIOSSL's buffers, unless the connection was used since the last idle check or has
    /// queued output.
    func releasePagesIfIdle() {
        self.cancelIdleCheck()
        // Queued writes still reference slices of NIOSSL's output buffer, so its pages cannot be released yet.
        guard !self.wasUsedSinceLastCheck, self.socket.queuedBytes == 0 else {
            self.wasUsedSinceLastCheck = false
            return self.scheduleIdleCheck()
        }
        self.encryptedOutput.releasePages(keeping: 0)
        // Keep the pages of the last decrypted input, such as a partial request head, since it may still be referenced.
        self.decryptedInput.releasePages(keeping: self.decryptedInput.copy?.writerIndex ?? 0)
    }
}
