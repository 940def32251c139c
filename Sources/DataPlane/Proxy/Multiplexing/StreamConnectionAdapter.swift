import EventLoops
import HTTPWire
import Multiplexing
import NIOCore

/// Presents an HTTP/2 or HTTP/3 stream as a connection that carries one message each way.
///
/// It is the base class of ``DownstreamStream`` and ``UpstreamHTTP2Stream``. Received bytes are buffered until they are
/// read, which opens the flow control window; written bytes wait for the peer's window. Confined to its event loop.
class StreamConnectionAdapter: Connection, MultiplexedHTTPStreamDelegate {
    final let stream: MultiplexedHTTPStream
    /// The connection that carries this stream.
    private final let parent: MultiplexedConnection
    /// Received bytes that have not been read yet.
    private final var pendingInput: ByteBuffer?
    private final var isReadRequested = false
    /// Whether a delegate call is in progress.
    ///
    /// Reads requested during it are served afterwards.
    private final var isInDelegateCall = false
    private final var didReportInputEnd = false
    /// Outgoing body bytes waiting to be sent.
    private final var outboundBody = OutputQueue()
    final var hasUnflushedOutput = false
    /// Whether the delegate has requested a half-close that has not completed yet.
    private final var isEndingOutput = false
    /// True until the delegate is notified of the close.
    final private(set) var isOpen = true
    final var failure: (any Error)?

    init(_ stream: MultiplexedHTTPStream, of parent: MultiplexedConnection) {
        self.stream = stream
        self.parent = parent
        super.init()
    }

    // MARK: Input

    final func bufferInbound(_ bytes: UnsafeRawBufferPointer) {
        if self.pendingInput == nil { self.pendingInput = self.parent.worker.buffers.take() }
        self.pendingInput?.writeBytes(bytes)
    }

    final var unreadBytes: Int { self.pendingInput?.readableBytes ?? 0 }

    final func discardInput() { self.pendingInput = nil }

    func streamChanged(_ events: StreamEvents) {
        if events.contains(.writable) { self.outputDrained() }
        self.deliverInput()
        if events.contains(.closed) { self.closeAndNotifyDelegate() }
    }

    /// Calls the delegate, deferring any read that it requests to the next delivery.
    final func notifyDelegate(_ body: (any ConnectionDelegate) -> Void) {
        guard let delegate = self.delegate else { return }
        self.isInDelegateCall = true
        body(delegate)
        self.isInDelegateCall = false
    }

    /// Whether to report the end of input.
    ///
    /// Only tunnels need this, since messages carry their own framing.
    var hasInputEnded: Bool { false }

    /// Delivers buffered bytes if a read is pending, followed by the end of input.
    final func deliverInput() {
        guard self.isOpen, let delegate = self.delegate else { return }
        var didDeliver = false
        if self.isReadRequested, let text = self.pendingInput.take() {
            self.isReadRequested = false
            didDeliver = true
            delegate.received(text)
            self.parent.worker.buffers.recycle(text)
        }
        if self.pendingInput == nil, self.hasInputEnded, !self.didReportInputEnd {
            self.didReportInputEnd = true
            didDeliver = true
            delegate.inputEnded()
        }
        guard didDeliver else { return }
        delegate.readCompleted()
        self.stream.inboundBytesConsumed()
        self.parent.scheduleFlushIfNeeded()
    }

    override final func read() {
        self.isReadRequested = true
        if self.pendingInput != nil, !self.isInDelegateCall { self.parent.worker.scheduleResume(self) }
    }

    override final func becameReady(_ events: SocketEvents, now: UInt64) { self.deliverInput() }

    override final var mayHaveMoreInput: Bool { false }

    // MARK: Output

    /// Buffers body bytes until the peer's window lets the session send them.
    final func bufferPayload(_ payload: ByteBuffer) {
        // Coalesce small chunks, or one-byte chunks would each retain a buffer.
        self.outboundBody.append(payload, isReceiverSlow: true)
        if self.outboundBody.byteCount > Int(self.highWatermark) { self.isWritable = false }
    }

    override final func flush() {
        guard self.hasUnflushedOutput else { return }
        self.hasUnflushedOutput = false
        self.stream.flush()
        self.parent.scheduleFlush()
    }

    override final var needsFlush: Bool { self.hasUnflushedOutput }

    final var pendingOutboundBytes: Int { self.outboundBody.byteCount }

    final func drainOutbound(into target: UnsafeMutableRawBufferPointer) {
        self.outboundBody.dequeueBytes(into: target)
    }

    final func handOverOutbound(for gap: Range<Int>) -> Bool {
        self.parent.takePayload(from: &self.outboundBody, for: gap)
    }

    private final func outputDrained() {
        if !self.isWritable, self.outboundBody.byteCount <= Int(self.highWatermark / 2) {
            self.isWritable = true
            self.notifyDelegate { $0.becameWritable() }
        }
        guard self.isEndingOutput, self.stream.isOutboundMessageSent else { return }
        self.isEndingOutput = false
        self.notifyDelegate { $0.outputEnded() }
    }

    override final var queuedBytes: Int { self.stream.isClosedOrReset ? 0 : self.outboundBody.byteCount }

    /// The bytes that the peer has yet to receive: this stream's queue, plus the parent connection's for all streams.
    override final var unacknowledgedBytes: Int { self.queuedBytes + self.parent.unsentBytes }

    // MARK: Closing

    /// Resets the stream unless it has already finished.
    func cancel() {
        self.stream.resetIfStillOpen()
        self.parent.scheduleFlush()
    }

    override final func close(isOrderly: Bool) { self.cancel() }

    override final func reset() { self.cancel() }

    override final func endOutput() {
        self.flush()
        self.isEndingOutput = true
        self.stream.endTunnelOutput()
        self.parent.scheduleFlush()
    }

    /// Closes a tunnel once its output is sent.
    ///
    /// Other streams close automatically when the request and response are complete.
    override func closeWhenSent() {
        self.flush()
        if self.stream.isTunnel { self.endOutput() }
    }

    /// Called just before the delegate is notified of the close.
    func willNotifyDelegateOfClose() {}

    private final func closeAndNotifyDelegate() {
        guard self.isOpen else { return }
        // Deliver any buffered input before closing, since the stream can complete before the delegate has read it all.
        if self.stream.isInboundMessageComplete, self.pendingInput != nil {
            self.isReadRequested = true
            self.deliverInput()
        }
        self.willNotifyDelegateOfClose()
        self.isOpen = false
        let delegate = self.delegate
        self.delegate = nil
        delegate?.connectionEnded(self.failure)
    }
}
