import EventLoops
import Multiplexing
import NIOCore

/// An HTTP/2 connection: joins an ``HTTP2Session`` to a socket, and sends its frames once in each iteration of the event loop.
///
/// Base class of ``DownstreamHTTP2Connection`` and ``UpstreamHTTP2Connection``.
class HTTP2Connection: MultiplexedConnection, ConnectionDelegate {
    final let session: HTTP2Session
    /// The socket or TLS transport; nil before it starts and after it closes.
    final private(set) var transport: Connection?
    /// Whether frames may be sent.
    ///
    /// Until then they are queued.
    final var canSendFrames = false
    private final let maxWriteSize: Int
    /// Whether ``sessionEnded()`` was called.
    private final var didReportSessionEnd = false

    /// Creates an HTTP/2 connection and sets the maximum size of its writes.
    ///
    /// With TLS, a write is limited to two records, since the TLS library keeps a buffer as large as its largest write.
    /// Without TLS, a write fits one socket read and its frame headers.
    init(_ configuration: HTTP2Configuration, worker: Worker, isSecure: Bool) {
        self.session = HTTP2Session(configuration, isSecure: isSecure, bufferPool: worker.http2Buffers.headerBufferPool)
        self.session.receiveWindowBudget = worker.http2Buffers.windowBudget
        self.maxWriteSize = isSecure ? TLSWriteQueue.maxBytesPerFlush : SocketReceiveBuffers.maxReadBytes + 1_024
        super.init(worker: worker)
    }

    final func attachTransport(_ connection: Connection) {
        self.transport = connection
        connection.delegate = self
    }

    /// Detaches the transport so that another object can use it.
    final func takeTransport() -> Connection? {
        let bytes = self.transport.take()
        bytes?.delegate = nil
        return bytes
    }

    /// Called when either side ends the session.
    func sessionEnded() {}

    /// Processes bytes from the peer.
    final func processInput(_ data: ByteBuffer) {
        let now = self.worker.now
        data.withUnsafeReadableBytes { self.session.receive($0, now: now) }
        self.framesArrived()
        self.session.dispatchEvents()
        if self.session.hasOutput || self.session.isTerminated { self.scheduleFlush() }
    }

    final override var hasOutput: Bool { self.session.hasOutput }

    final override func flushSession() {
        // Set the flag so that frames written by `willFlush()` join this flush instead of scheduling another.
        self.isFlushScheduled = true
        self.willFlush()
        self.isFlushScheduled = false
        while self.canSendFrames, let bytes = self.transport, bytes.isWritable {
            var buffer = self.worker.http2Buffers.takeBuffer(minimumCapacity: self.maxWriteSize)
            buffer.writeWithUnsafeMutableBytes(minimumWritableBytes: self.maxWriteSize) {
                self.session.writeOutput(into: UnsafeMutableRawBufferPointer(rebasing: $0.prefix(self.maxWriteSize)))
            }
            if buffer.readableBytes > 0 { self.send(buffer, to: bytes) }
            self.worker.http2Buffers.recycle(buffer)
            guard self.session.hasMoreOutput else { break }
        }
        self.session.dispatchEvents()
        self.didFlush()
        guard self.session.isTerminated, !self.didReportSessionEnd, self.transport != nil else { return }
        self.didReportSessionEnd = true
        self.sessionEnded()
    }

    /// Sends the session's output, with the payloads that were taken in place of their gaps.
    private final func send(_ output: ByteBuffer, to transport: Connection) {
        let buffers: HTTP2SharedBuffers = self.worker.http2Buffers
        guard !buffers.payloads.isEmpty else { return transport.send(output) }
        var rest: ByteBuffer = output
        for (offset, payload) in buffers.payloads {
            if let frames = rest.readSlice(length: offset - rest.readerIndex) { transport.enqueue(frames) }
            transport.enqueue(payload)
            rest.moveReaderIndex(forwardBy: payload.readableBytes)
        }
        buffers.payloads.removeAll(keepingCapacity: true)
        transport.send(rest)
    }

    /// Only a socket gathers buffers; TLS would make a record of each.
    final override func takePayload(from queue: inout OutputQueue, for gap: Range<Int>) -> Bool {
        guard self.transport is SocketConnection else { return false }
        var offset: Int = gap.lowerBound
        queue.dequeueSlices(gap.count) { slice in
            self.worker.http2Buffers.payloads.append((offset, slice))
            offset += slice.readableBytes
        }
        return true
    }

    /// Called after frames arrive and before streams are notified, for connection-level handling.
    func framesArrived() {}

    /// Called at the end of an event loop iteration, just before the pending HTTP/2 frames are written.
    func willFlush() {}

    /// Called after the frames have been written, as far as the peer accepts them.
    func didFlush() {}

    final override var unsentBytes: Int {
        self.transport?.isWritable == false ? self.transport?.unacknowledgedBytes ?? 0 : 0
    }

    // MARK: Events of the connection

    func connected() {}
    func tlsEstablished(_ negotiatedProtocol: String?) {}
    func userEventTriggered(_ event: Any) {}
    func received(_ bytes: ByteBuffer) { self.processInput(bytes) }
    func inputEnded() {}
    func outputEnded() {}

    /// Keeps reading, to receive WINDOW_UPDATE frames, except while the node is freeing memory.
    ///
    /// Stream flow control provides the back-pressure.
    final func readCompleted() {
        guard let transport = self.transport else { return }
        guard self.worker.memoryGuard?.pausesReads(on: self.worker) == true else { return transport.read() }
        let delay: TimeAmount = .milliseconds(Int64(MemoryGuard.minDelayMilliseconds))
        _ = self.worker.eventLoop.assumeIsolated().scheduleTask(in: delay) { self.readCompleted() }
    }

    func becameWritable() { self.scheduleFlush() }

    /// Ends all streams when the transport closes.
    func connectionEnded(_ error: (any Error)?) {
        self.session.connectionEnded()
        self.transport = nil
    }
}

/// Scratch memory shared by the HTTP/2 connections of one event loop.
final class HTTP2SharedBuffers {
    let headerBufferPool = HeaderBufferPool(nextRandomUInt64: { .random(in: .min ... .max) })
    /// The node-wide memory budget for HTTP/2 and HTTP/3 receive windows.
    var windowBudget: ReceiveWindowBudget?
    /// The payloads for the gaps in the output that is being written, with their offsets.
    var payloads: [(offset: Int, bytes: ByteBuffer)] = []
    /// The reusable output buffer, or nil while a connection is using it.
    private var outputBuffer: ByteBuffer?

    /// Returns an empty buffer of at least `size` bytes, reusing the previous one if it was fully sent.
    func takeBuffer(minimumCapacity size: Int) -> ByteBuffer {
        guard var buffer = self.outputBuffer.take() else { return ByteBufferAllocator().buffer(capacity: size) }
        buffer.clear(minimumCapacity: size)
        return buffer
    }

    func recycle(_ buffer: consuming ByteBuffer) { self.outputBuffer = buffer }
}
