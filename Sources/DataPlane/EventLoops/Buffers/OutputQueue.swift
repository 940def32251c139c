import Glibc
package import NIOCore

/// Bytes that were written to a connection and that the kernel has not accepted yet.
package struct OutputQueue {
    /// The maximum number of buffers per system call.
    private static let maxIovecs = 32
    /// The maximum size in bytes of writes that are coalesced for a slow receiver.
    ///
    /// Each would otherwise retain a whole receive buffer.
    private static let maxCoalescedWriteBytes = 1_024
    private static let coalescingBufferCapacity = 8_192

    /// The next buffer to send, usually the only one; nil if the queue is empty.
    ///
    /// An empty `ByteBuffer` would be slower than nil: all of them share one storage object, whose reference count
    /// threads contend for.
    private var firstBuffer: ByteBuffer?
    private var laterBuffers: [ByteBuffer] = []
    /// The index of the next buffer in ``laterBuffers``.
    private var nextBufferIndex = 0
    /// Whether the queue allocated its last buffer itself, so that small writes can be appended to it.
    private var canAppendToLastBuffer = false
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
            self.firstBuffer = bytes
            return
        }
        guard isReceiverSlow, count <= Self.maxCoalescedWriteBytes else {
            self.laterBuffers.append(bytes)
            self.canAppendToLastBuffer = false
            return
        }
        if !self.canAppendToLastBuffer || self.laterBuffers[self.laterBuffers.count - 1].writableBytes < count {
            self.laterBuffers.append(ByteBufferAllocator().buffer(capacity: Self.coalescingBufferCapacity))
            self.canAppendToLastBuffer = true
        }
        self.laterBuffers[self.laterBuffers.count - 1].writeImmutableBuffer(bytes)
    }

    /// Lets go of the receive buffers of which little is left to send.
    mutating func compact() {
        self.firstBuffer = self.firstBuffer?.compacted
        for index in self.nextBufferIndex..<self.laterBuffers.count {
            self.laterBuffers[index] = self.laterBuffers[index].compacted
        }
    }

    /// The result of one system call that sends queued bytes.
    enum SendResult {
        /// The kernel accepted all bytes.
        case all
        /// Some bytes remain queued because the socket's send buffer is full.
        case partial
        /// The call failed with this errno.
        case failure(CInt)
    }

    /// Sends buffers from the front of the queue with one system call.
    mutating func send(to socket: CInt, flags: CInt) -> SendResult {
        let flags = flags | CInt(MSG_DONTWAIT) | CInt(MSG_NOSIGNAL)
        guard let first = self.firstBuffer else { return .all }
        var attemptedBytes = first.readableBytes
        let sent =
            self.nextBufferIndex == self.laterBuffers.count
            ? first.withUnsafeReadableBytes { Glibc.send(socket, $0.baseAddress, $0.count, flags) }
            : self.sendVectored(startingWith: first, to: socket, flags: flags, attemptedBytes: &attemptedBytes)
        guard sent >= 0 else { return .failure(errno) }
        self.removeSentBytes(sent)
        return sent == attemptedBytes ? .all : .partial
    }

    private func sendVectored(
        startingWith headBuffer: ByteBuffer,
        to socket: CInt,
        flags: CInt,
        attemptedBytes: inout Int
    ) -> Int {
        let count = min(Self.maxIovecs, 1 + self.laterBuffers.count - self.nextBufferIndex)
        return withUnsafeTemporaryAllocation(of: iovec.self, capacity: count) { iovecs in
            attemptedBytes = 0
            for index in 0..<count {
                let buffer = index == 0 ? headBuffer : self.laterBuffers[self.nextBufferIndex + index - 1]
                // The iovec's pointer stays valid, because the queue retains the buffer.
                attemptedBytes += buffer.readableBytes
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

    /// Fills `destination` from the front of the queue, which must hold enough bytes.
    package mutating func dequeueBytes(into destination: UnsafeMutableRawBufferPointer) {
        var filled = 0
        while filled < destination.count, let first = self.firstBuffer {
            let count = min(destination.count - filled, first.readableBytes)
            first.withUnsafeReadableBytes {
                UnsafeMutableRawBufferPointer(rebasing: destination[filled..<(filled + count)])
                    .copyMemory(from: UnsafeRawBufferPointer(rebasing: $0[..<count]))
            }
            filled += count
            self.removeSentBytes(count)
        }
    }

    /// Passes `count` bytes from the front of the queue, which must hold that many, to `emit` without copying them.
    package mutating func dequeueSlices(_ count: Int, to emit: (ByteBuffer) -> Void) {
        var left: Int = count
        while left > 0, var first = self.firstBuffer,
            let slice = first.readSlice(length: min(left, first.readableBytes))
        {
            emit(slice)
            left -= slice.readableBytes
            self.removeSentBytes(slice.readableBytes)
        }
    }

    /// Removes bytes that were sent.
    private mutating func removeSentBytes(_ count: Int) {
        self.byteCount -= count
        var left = count
        while let size = self.firstBuffer?.readableBytes, left >= size {
            left -= size
            guard self.nextBufferIndex < self.laterBuffers.count else {
                self.removeAll()
                return
            }
            self.firstBuffer = self.laterBuffers[self.nextBufferIndex]
            self.laterBuffers[self.nextBufferIndex] = ByteBuffer()
            self.nextBufferIndex += 1
            if self.nextBufferIndex == self.laterBuffers.count {
                self.laterBuffers.removeAll(keepingCapacity: self.laterBuffers.capacity <= 16)
                self.nextBufferIndex = 0
                self.canAppendToLastBuffer = false
            }
        }
        self.firstBuffer?.moveReaderIndex(forwardBy: left)
    }

    mutating func removeAll() {
        self.firstBuffer = nil
        self.laterBuffers = []
        self.nextBufferIndex = 0
        self.canAppendToLastBuffer = false
        self.byteCount = 0
    }
}
