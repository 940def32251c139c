package import Files
package import HTTPWire
public import NIOCore

/// A byte stream on one event loop: a socket, or a stream within TLS or HTTP/2.
///
/// Events go to its ``ConnectionDelegate``. No method calls the delegate synchronously, so each is safe to call in the
/// middle of a state change. Resulting events are delivered later in the same event loop iteration or in the next.
///
/// This abstract base class knows nothing of requests; see ``SocketConnection``. Confined to its event loop.
open class Connection: SocketEventSource {
    /// The receiver of events, or nil after the connection has ended.
    ///
    /// Connection and delegate retain each other until then.
    package final var delegate: (any ConnectionDelegate)?
    /// Whether the caller may keep writing.
    ///
    /// Turns false above ``highWatermark`` queued bytes, and true again at half of that.
    package final var isWritable = true
    /// The number of queued bytes above which the connection becomes unwritable.
    package final var highWatermark: Int32 = 65_536
    /// Whether the peer accepts no more data, so that writes are discarded.
    package final var hasOutputFailed = false

    // MARK: Writing

    /// Sends bytes in order within this event loop iteration, queueing what the kernel does not accept.
    open func send(_ bytes: ByteBuffer) {
        self.enqueue(bytes)
        self.flush()
    }

    /// Queues bytes until ``flush()``, so that several writes are sent together.
    open func enqueue(_ bytes: ByteBuffer) { preconditionFailure("abstract") }

    /// Sends the bytes queued by ``enqueue(_:)``.
    open func flush() { preconditionFailure("abstract") }

    /// Makes the connection check `permit` before each system call that sends, and wait or reset itself if denied.
    ///
    /// A connection keeps its first permit.
    package func requirePermit(_ permit: WritePermit) {}

    /// The result of sending a byte range of a file.
    package enum SendFileResult {
        /// This many bytes were sent or queued.
        case sent(Int)
        /// The connection is not writable.
        ///
        /// The delegate is notified when it is again.
        case full
        /// The file has become shorter, or cannot be read.
        case failed
    }

    /// The maximum number of file bytes copied per call.
    private static let maxFileCopyBytes = 65_536

    /// Sends a prefix of a file's byte range, after all earlier writes.
    package func send(_ file: OpenFile, _ byteRange: Range<Int>) -> SendFileResult {
        let count = min(byteRange.count, Self.maxFileCopyBytes)
        var bytes = ByteBufferAllocator().buffer(capacity: count)
        guard file.read(byteRange.prefix(count), into: &bytes) else { return .failed }
        self.send(bytes)
        return .sent(count)
    }

    /// Returns an estimate of how many of `count` more bytes could be sent without queueing them.
    open func reserveRoom(upTo count: Int) -> Int { count }

    /// Whether there are enqueued bytes that ``flush()`` would send.
    open var needsFlush: Bool { preconditionFailure("abstract") }

    /// The number of written bytes still queued in user space.
    open var queuedBytes: Int { preconditionFailure("abstract") }

    /// The queued bytes plus those that the peer has not acknowledged.
    ///
    /// It falls while the peer reads, however slowly.
    open var unacknowledgedBytes: Int { preconditionFailure("abstract") }

    /// Whether the peer's host has acknowledged nothing for a while.
    ///
    /// A live host acknowledges window probes even if its application does not read.
    open var isPeerUnresponsive: Bool { false }

    /// The shortest round-trip time that TCP has measured, in microseconds.
    open var roundTrip: Int? { nil }

    /// Whether the peer has closed its side, even if received data is still unread.
    open var hasPeerClosed: Bool { false }

    // MARK: Reading

    /// Requests the next batch of received bytes, which is delivered to the delegate along with any EOF that follows.
    ///
    /// Not calling this applies backpressure. A closed connection may go unnoticed while no read is pending.
    open func read() { preconditionFailure("abstract") }

    /// Whether there may be more received bytes to deliver; false when all that had arrived was delivered.
    open var mayHaveMoreInput: Bool { preconditionFailure("abstract") }

    /// Whether data, a close or a GOAWAY has reached this idle connection, unseen by its delegate.
    ///
    /// This may take a system call.
    open var isUnfitForReuse: Bool { false }

    // MARK: Closing

    /// Half-closes the connection after all written bytes.
    ///
    /// The peer may continue to send.
    ///
    /// ``ConnectionDelegate/outputEnded()`` is called afterwards. The connection ends when both directions are closed.
    open func endOutput() { preconditionFailure("abstract") }

    /// Closes the connection once all written bytes are sent.
    ///
    /// Unflushed bytes share a segment with the FIN. If received bytes are unread, the kernel sends a reset that may
    /// overtake the last data. Call ``endOutput()`` first if that can happen.
    open func closeWhenSent() { preconditionFailure("abstract") }

    /// Closes the connection now and drops queued bytes.
    ///
    /// If `isOrderly`, the protocol's shutdown message is sent, such as TLS close_notify.
    open func close(isOrderly: Bool) { preconditionFailure("abstract") }

    /// Closes the connection now, sending the protocol's shutdown message, such as TLS close_notify.
    package final func close() { self.close(isOrderly: true) }

    /// Resets the connection, so that the peer cannot mistake truncated data for complete data.
    open func reset() { preconditionFailure("abstract") }

    // MARK: Addresses

    /// The peer's address; nil for a Unix socket, or if the connection closed before the address was read.
    package var remoteEndpoint: ProxyProtocolHeader.AddressAndPort? { nil }

    /// The local address of the connection; nil for a Unix socket.
    package var localEndpoint: ProxyProtocolHeader.AddressAndPort? { nil }
}

/// Receives the events of a ``Connection``.
///
/// Methods are called on the event loop, and never from within a call to the connection.
package protocol ConnectionDelegate: AnyObject {
    /// The outgoing connection is established.
    func connected()

    /// The TLS handshake has succeeded, with the negotiated ALPN protocol, if any.
    func tlsEstablished(_ alpnProtocol: String?)

    /// A layer between the socket and this connection has reported another event, such as a PROXY header.
    func userEventTriggered(_ event: Any)

    /// Bytes were received.
    ///
    /// The event loop reuses their memory unless the buffer or a slice of it is retained.
    func received(_ bytes: ByteBuffer)

    /// Where the next received bytes go; asked before each read of a bulk transfer.
    var forwardTarget: ForwardTarget? { get }

    /// Bytes were received and written to ``forwardTarget``, without a call to ``received(_:)``.
    func spliced(byteCount: Int)

    /// All bytes for the last ``Connection/read()`` have been delivered, as with SwiftNIO's `channelReadComplete`.
    ///
    /// This is a good time to flush writes.
    func readCompleted()

    /// The peer has half-closed the connection.
    ///
    /// Called before ``readCompleted()``.
    func inputEnded()

    /// The kernel has accepted some of the queued bytes.
    func writeProgressed()

    /// The connection is writable again.
    func becameWritable()

    /// The half-close requested by ``Connection/endOutput()`` is complete.
    func outputEnded()

    /// The peer accepts no more data.
    ///
    /// Called only while no read is pending.
    ///
    /// Bytes that it sent earlier can still be read with ``Connection/read()``, after which the connection ends.
    func outputFailed()

    /// The connection has ended; no further event follows.
    ///
    /// `error`: The error that ended it; nil when either side closed it.
    func connectionEnded(_ error: (any Error)?)
}

extension ConnectionDelegate {
    package func connected() {}
    package func tlsEstablished(_ alpnProtocol: String?) {}
    package func userEventTriggered(_ event: Any) {}
    package var forwardTarget: ForwardTarget? { nil }
    package func spliced(byteCount: Int) {}
    package func readCompleted() {}
    package func writeProgressed() {}
    package func becameWritable() {}
    package func outputEnded() {}
    package func outputFailed() {}
}
