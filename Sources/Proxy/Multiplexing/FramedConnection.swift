import EventLoops
import HTTPWire
import Multiplexing
import NIOCore

/// Presents an HTTP/2 or HTTP/3 stream as a connection that carries one HTTP/1.1 message each way.
///
/// It is the base class of ``DownstreamStream`` and ``UpstreamStream``. Received bytes are buffered until they are
/// read, which opens the flow control window; written bytes wait for the peer's window. Confined to its event loop.
class StreamConnectionAdapter: Connection, MessageStreamDelegate {
    final let stream: MessageStream
    /// Owned by the subclass.
    private final unowned(unsafe) let parent: MultiplexedConnection
    /// Received bytes that have not been read yet.
    private final var text: ByteBuffer?
    private final var isAsked = false
    /// Whether a delegate call is in progress.
    ///
    /// Reads requested during it are served afterwards.
    private final var isTelling = false
    private final var isInputEndTold = false
    /// Outgoing body bytes waiting to be sent.
    private final var body = OutputQueue()
    private final var hasUnflushed = false
    /// Whether the delegate is waiting for its output to end.
    private final var isEnding = false
    /// True until the delegate is notified of the close.
    final private(set) var isOpen = true
    final var failure: (any Error)?

    init(_ stream: MessageStream, of parent: MultiplexedConnection) {
        self.stream = stream
        self.parent = parent
        super.init()
    }

    // MARK: Input

    final func keep(_ text: UnsafeRawBufferPointer) {
        if self.text == nil { self.text = self.parent.worker.buffers.take() }
        self.text?.writeBytes(text)
    }

    final func dropText() { self.text = nil }

    func streamChanged(_ news: StreamEvents) {
        if news.contains(.room) { self.roomCame() }
        self.deliver()
        if news.contains(.closed) { self.end() }
    }

    /// Calls the delegate, deferring any read that it requests to the next delivery.
    final func tell(_ body: (any ConnectionDelegate) -> Void) {
        guard let user = self.user else { return }
        self.isTelling = true
        body(user)
        self.isTelling = false
    }

    /// Whether to report the end of input.
    ///
    /// Only tunnels need this, since messages carry their own framing.
    var hasFinished: Bool { false }

    /// Delivers buffered bytes if a read is pending, followed by the end of input.
    final func deliver() {
        guard self.isOpen, let user = self.user else { return }
        var isNews = false
        if self.isAsked, let text = self.text.take() {
            self.isAsked = false
            isNews = true
            user.received(text)
            self.parent.worker.buffers.giveBack(text)
        }
        if self.text == nil, self.hasFinished, !self.isInputEndTold {
            self.isInputEndTold = true
            isNews = true
            user.inputEnded()
        }
        guard isNews else { return }
        user.readEnded()
        self.stream.textWasUsed()
        self.parent.flushLaterIfNeeded()
    }

    override final func read() {
        self.isAsked = true
        if self.text != nil, !self.isTelling { self.parent.worker.continueSoon(self) }
    }

    override final func becameReady(_ events: SocketEvents, now: UInt64) { self.deliver() }

    override final var mayHaveMore: Bool { false }

    // MARK: Output

    /// Called when the written bytes are not a valid HTTP/1.1 message.
    func messageIsBroken() { self.leave() }

    override final func enqueue(_ bytes: ByteBuffer) {
        self.hasUnflushed = true
        var rest = bytes
        while true {
            switch rest.withUnsafeReadableBytes({ self.stream.write($0) }) {
            case .used(let count): rest.moveReaderIndex(forwardBy: count)
            case .payload(let count):
                guard let piece = rest.readSlice(length: count) else { return }
                // Coalesce small chunks, or one-byte chunks would each retain a buffer.
                self.body.append(piece, isSlow: true)
                if self.body.byteCount > Int(self.queueMax) { self.isWritable = false }
            case .nothing: return
            case .broken:
                self.messageIsBroken()
                return
            }
        }
    }

    override final func flush() {
        guard self.hasUnflushed else { return }
        self.hasUnflushed = false
        self.stream.flush()
        self.parent.flushLater()
    }

    override final var needsFlush: Bool { self.hasUnflushed }

    final var waitingBytes: Int { self.body.byteCount }

    final func takeWaiting(into target: UnsafeMutableRawBufferPointer) { self.body.take(into: target) }

    private final func roomCame() {
        if !self.isWritable, self.body.byteCount <= Int(self.queueMax / 2) {
            self.isWritable = true
            self.tell { $0.becameWritable() }
        }
        guard self.isEnding, self.stream.isSent else { return }
        self.isEnding = false
        self.tell { $0.outputEnded() }
    }

    override final var queuedBytes: Int { self.stream.isOver ? 0 : self.body.byteCount }

    /// Includes the data queued in the parent connection's socket for all streams.
    override final var untakenBytes: Int { self.queuedBytes + self.parent.untakenBytes }

    // MARK: Closing

    /// Resets the stream unless it has already finished.
    func leave() {
        self.stream.leave()
        self.parent.flushLater()
    }

    override final func close(isOrderly: Bool) { self.leave() }

    override final func reset() { self.leave() }

    override final func endOutput() {
        self.flush()
        self.isEnding = true
        self.stream.endTunnelOutput()
        self.parent.flushLater()
    }

    /// A stream ends by itself when both its messages have ended; only a tunnel has to be ended here.
    override func closeWhenSent() {
        self.flush()
        if self.stream.isTunnel { self.endOutput() }
    }

    /// Called just before the delegate is notified of the close.
    func willEnd() {}

    private final func end() {
        guard self.isOpen else { return }
        // Both messages may end before the delegate has read all bytes.
        if self.stream.isMessageComplete, self.text != nil {
            self.isAsked = true
            self.deliver()
        }
        self.willEnd()
        self.isOpen = false
        let user = self.user
        self.user = nil
        user?.connectionEnded(self.failure)
    }
}
