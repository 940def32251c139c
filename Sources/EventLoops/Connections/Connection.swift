package import Files
package import HTTPWire
public import NIOCore

/// A byte stream on one event loop: a socket, or a stream within TLS or HTTP/2.
///
/// Its user writes bytes and is informed of events (``ConnectionUser``). No function here calls the user before it returns, so
/// each can be called in the middle of a state change. The resulting events are reported later in the same turn of the event
/// loop, or in the next one.
///
/// This layer knows nothing of requests. An abstract base class: ``SocketConnection`` is a socket. Confined to its event loop.
open class Connection: SocketSource {
    /// The object that is informed of events; nil after the end.
    ///
    /// Both keep strong references to each other until the connection has ended.
    package final var user: (any ConnectionUser)?
    /// Whether more should be written: becomes false when more than ``queueMax`` bytes are queued, and true again when half of
    /// that is left.
    package final var isWritable = true
    /// The most bytes that may be queued before the user should stop writing.
    package final var queueMax: Int32 = 65_536
    /// Whether the other end accepts no more data, so that everything written is lost.
    package final var isOutputBroken = false

    // MARK: Writing

    /// Sends bytes after all that was written before, within this turn of the loop; what the kernel does not accept is queued.
    open func send(_ bytes: ByteBuffer) {
        self.enqueue(bytes)
        self.flush()
    }

    /// Queues bytes until ``flush()``, so that several pieces are sent together.
    open func enqueue(_ bytes: ByteBuffer) { preconditionFailure("abstract") }

    /// Sends what was enqueued.
    open func flush() { preconditionFailure("abstract") }

    /// What became of a part of a file that was to be sent.
    package enum FileSending {
        /// So many bytes of it were sent or queued.
        case sent(Int)
        /// No more may be written for now; the user is told when that has changed.
        case full
        /// The file has become shorter, or cannot be read.
        case failed
    }

    /// Bytes of a file that are copied at once.
    private static let copiedMax = 65_536

    /// Sends the beginning of a part of a file, after all that was written before.
    package func send(_ file: OpenFile, _ part: Range<Int>) -> FileSending {
        let count = min(part.count, Self.copiedMax)
        var bytes = ByteBufferAllocator().buffer(capacity: count)
        guard file.read(part.prefix(count), into: &bytes) else { return .failed }
        self.send(bytes)
        return .sent(count)
    }

    /// Whether ``flush()`` has something to do.
    open var needsFlush: Bool { preconditionFailure("abstract") }

    /// Written bytes that are queued here.
    open var queuedBytes: Int { preconditionFailure("abstract") }

    /// Queued bytes, plus those that the kernel has accepted and the other end has not acknowledged: the number falls while the
    /// other end reads, however slowly.
    open var untakenBytes: Int { preconditionFailure("abstract") }

    /// Whether the other end's host has acknowledged none of the sent data for a while.
    ///
    /// A host that is alive still acknowledges the kernel's window probes, even if its program does not read.
    open var isUnreachable: Bool { false }

    /// Has the last packet of the TCP handshake wait for the first bytes beyond this turn of the loop, or sends it now.
    ///
    /// The other end learns of the connection only by that packet. The user may ask for the wait when it is told that the
    /// connection is open, and has to end it.
    package func holdHandshake(_ isHeld: Bool) {}

    // MARK: Reading

    /// Requests one delivery of received bytes, and of the end of the input if that follows.
    ///
    /// Without this call the other end has to wait (backpressure). While the user does not request bytes, the end of the
    /// connection may go unnoticed.
    open func read() { preconditionFailure("abstract") }

    /// Whether there may be more received bytes to deliver; false when all that had arrived was delivered.
    open var mayHaveMore: Bool { preconditionFailure("abstract") }

    // MARK: The end

    /// Ends the output after all written bytes; the other end may continue to send.
    ///
    /// ``ConnectionUser/outputEnded()`` is called when the end was sent. The connection ends when both sides have ended their
    /// output.
    open func endOutput() { preconditionFailure("abstract") }

    /// Closes the connection when all written bytes were sent.
    ///
    /// Enqueued bytes that were not flushed are sent in one segment with the end. If there are received bytes that nobody has
    /// read, the kernel resets the connection, and the reset may overtake the last sent bytes. Where that is possible,
    /// ``endOutput()`` must come first.
    open func closeWhenSent() { preconditionFailure("abstract") }

    /// Closes the connection now, and drops queued bytes.
    ///
    /// `isOrderly`: Whether the other end is told that it has received everything, if the protocol has a message for that, such
    /// as TLS.
    open func close(isOrderly: Bool) { preconditionFailure("abstract") }

    /// Closes the connection now, in an orderly way.
    package final func close() { self.close(isOrderly: true) }

    /// Resets the connection, so that the other end cannot mistake partial data for the whole.
    open func reset() { preconditionFailure("abstract") }

    // MARK: Addresses

    /// The address of the other end; nil for a Unix socket, and for a connection that ended before the address was read.
    package var remotePlace: ProxyHeader.Place? { nil }

    /// The local address of the connection; nil for a Unix socket.
    package var localPlace: ProxyHeader.Place? { nil }
}

/// The user of a ``Connection``, which is informed of its events.
///
/// Its functions are called on the event loop, and never before a function of the connection has returned.
package protocol ConnectionUser: AnyObject {
    /// The connection that was being opened is open now.
    func connected()

    /// The TLS handshake has succeeded.
    ///
    /// `agreed`: The protocol that both sides agreed on (ALPN); nil for none.
    func secured(_ agreed: String?)

    /// A layer between the socket and this connection has reported another event, such as a PROXY header.
    func told(_ event: Any)

    /// Bytes were received.
    ///
    /// Their memory belongs to the event loop and is reused unless somebody keeps the buffer, or a slice of it.
    func received(_ bytes: ByteBuffer)

    /// The delivery that ``Connection/read()`` requested is complete; this is a good time to flush what was written meanwhile.
    func readEnded()

    /// The other end has finished sending, but still receives. Called before ``readEnded()``.
    func inputEnded()

    /// The kernel has accepted some of the queued bytes.
    func outputAdvanced()

    /// More may be written again.
    func becameWritable()

    /// All bytes written before ``Connection/endOutput()`` were sent, followed by the end.
    func outputEnded()

    /// The other end accepts no more data; called only while no bytes are requested.
    ///
    /// Bytes that it sent before can still be read by ``Connection/read()``, followed by the end of the connection.
    func outputBroke()

    /// The connection has ended; no further event follows.
    ///
    /// `error`: The error that ended it; nil when either side closed it.
    func connectionEnded(_ error: (any Error)?)
}

extension ConnectionUser {
    package func connected() {}
    package func secured(_ agreed: String?) {}
    package func told(_ event: Any) {}
    package func readEnded() {}
    package func outputAdvanced() {}
    package func becameWritable() {}
    package func outputEnded() {}
    package func outputBroke() {}
}
