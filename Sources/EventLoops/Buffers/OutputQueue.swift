import Glibc
package import NIOCore

/// Bytes that were written to a connection and that the kernel has not accepted yet.
package struct OutputQueue {
    /// The maximum number of buffers per system call.
    private static let maxIovecs = 32
    /// Writes up to this size for a slow receiver are coalesced, since each would otherwise pin a whole receive buffer.
    private static let coalesceThreshold = 1_024
    private static let coalesceCapacity = 8_192

    /// The next buffer to send, usually the only one.
    ///
    /// It is nil rather than empty, since all empty buffers share one object whose reference count would be contended.
    private var first: ByteBuffer?
    private var laterBuffers: [ByteBuffer] = []
    /// The index of the next buffer in ``laterBuffers``.
    private var nextIndex = 0
    /// Whether the last buffer belongs to the queue, so that small writes can be appended to it.
    private var isLastCoalesced = false
    package private(set) var byteCount = 0

    package init() {}

    var isEmpty: Bool { self.byteCount == 0 }

    /// Appends a buffer.
    ///
    /// `isReceiverSlow` means that the receiver has not accepted all earlier bytes.
    package mutating func append(_ bytes: ByteBuffer, isReceiverSlow: Bool) {
        let count = bytes.readableBytes
        guard count > 0 else { return }
        defer { self.byteCount += count }
        guard !self.isEmpty else {
            self.first = bytes
            return
        }
        guard isReceiverSlow, count <= Self.coalesceThreshold else {
            self.laterBuffers.append(bytes)
            self.isLastCoalesced = false
            return
        }
        if !self.isLastCoalesced || self.laterBuffers[self.laterBuffers.count - 1].writableBytes < count {
            self.laterBuffers.append(ByteBufferAllocator().buffer(capacity: Self.coalesceCapacity))
            self.isLastCoalesced = true
        }
        self.laterBuffers[self.laterBuffers.count - 1].writeImmutableBuffer(bytes)
    }

    /// The result of one system call that sends queued bytes.
    enum SendResult {
        /// The kernel accepted all bytes.
        case all
        /// The kernel's buffer has no room for the rest.
        case partial
        /// The call failed with this errno.
        case failure(CInt)
    }

    /// Sends the first buffers with one system call.
    mutating func send(to socket: CInt, flags: CInt) -> SendResult {
        let flags = flags | CInt(MSG_DONTWAIT) | CInt(MSG_NOSIGNAL)
        guard let first = self.first else { return .all }
        var offered = first.readableBytes
        let sent =
            self.nextIndex == self.laterBuffers.count
            ? first.withUnsafeReadableBytes { Glibc.send(socket, $0.baseAddress, $0.count, flags) }
            : self.sendVectored(first, to: socket, flags: flags, offered: &offered)
        guard sent >= 0 else { return .failure(errno) }
        self.drop(sent)
        return sent == offered ? .all : .partial
    }

    private func sendVectored(_ first: ByteBuffer, to socket: CInt, flags: CInt, offered: inout Int) -> Int {
        let count = min(Self.maxIovecs, 1 + self.laterBuffers.count - self.nextIndex)
        return withUnsafeTemporaryAllocation(of: iovec.self, capacity: count) { iovecs in
            offered = 0
            for index in 0..<count {
                let buffer = index == 0 ? first : self.laterBuffers[self.nextIndex + index - 1]
                // The iovec's pointer stays valid, because the queue retains the buffer.
                offered += buffer.readableBytes
                buffer.withUnsafeReadableBytes {
                    iovecs.initializeElement(
                        at: index,
                        to: iovec(iov_base: UnsafeMutableRawPointer(mutating: $0.baseAddress), iov_len: $0.count)
                    )
                }
            }
            var message = msghdr()
            message.msg_iov = iovecs.baseAddress
            message.msg_iovlen = count
            return sendmsg(socket, &message, flags)
        }
    }

    /// Fills `target` from the front of the queue, which must hold enough bytes.
    package mutating func take(into target: UnsafeMutableRawBufferPointer) {
        var filled = 0
        while filled < target.count, let first = self.first {
            let count = min(target.count - filled, first.readableBytes)
            first.withUnsafeReadableBytes {
                UnsafeMutableRawBufferPointer(rebasing: target[filled..<(filled + count)])
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[..<count]))
            }
            filled += count
            self.drop(count)
        }
    }

    /// Removes bytes that were sent.
    private mutating func drop(_ count: Int) {
        self.byteCount -= count
        var left = count
        while let size = self.first?.readableBytes, left >= size {
            left -= size
            guard self.nextIndex < self.laterBuffers.count else {
                self.removeAll()
                return
            }
            self.first = self.laterBuffers[self.nextIndex]
            self.laterBuffers[self.nextIndex] = ByteBuffer()
            self.nextIndex += 1
            if self.nextIndex == self.laterBuffers.count {
                self.laterBuffers.removeAll(keepingCapacity: self.laterBuffers.capacity <= 16)
                self.nextIndex = 0
                self.isLastCoalesced = false
            }
        }
        self.first?.moveReaderIndex(forwardBy: left)
    }

    mutating func removeAll() {
        self.first = nil
        self.laterBuffers = []
        self.nextIndex = 0
        self.isLastCoalesced = false
        self.byteCount = 0
    }
}
