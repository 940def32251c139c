import EventLoops
import HTTPWire
import NIOCore
import NIOSSL

/// One of a TCP stream's two connections, which forwards what it receives to the other.
///
/// ``TCPProxyStream`` manages its lifecycle. At most one read is buffered for a slow receiver, and reading pauses
/// until it is sent.
///
/// Confined to its event loop.
final class TCPStreamSide: ConnectionDelegate {
    let side: TCPStreamStateMachine.Side
    /// The connection's TLS state, or nil for plaintext.
    let tls: TLSConnectionState?
    let connection: Connection
    /// The error that closed the connection, if any.
    private(set) var failure: (any Error)?
    /// The owning stream; nil once this side is abandoned or closed.
    private var stream: TCPProxyStream?
    /// The side that bytes are forwarded to, if any.
    private var otherSide: TCPStreamSide?

    /// Wraps a connection and becomes its delegate.
    init(
        _ side: TCPStreamStateMachine.Side,
        of stream: TCPProxyStream,
        on connection: Connection,
        tls: TLSConnectionState?
    ) {
        self.side = side
        self.stream = stream
        self.connection = connection
        self.tls = tls
        connection.highWatermark = 0
        connection.delegate = self
    }

    /// Starts forwarding to the other side.
    func startForwarding(_ otherSide: TCPStreamSide) { self.otherSide = otherSide }

    /// Stops forwarding because the other side has closed.
    func stopForwarding() { self.otherSide = nil }

    /// Resets this connection without notifying the stream.
    func resetAndDetach() {
        self.stream = nil
        self.otherSide = nil
        self.connection.reset()
    }

    // MARK: Events of the connection

    func connected() {
        self.stream?.sideOpened(self)
        self.readMore()
    }

    func tlsEstablished(_ negotiatedProtocol: String?) { self.stream?.handshakeCompleted(self) }

    func userEventTriggered(_ event: Any) { self.stream?.handleEvent(event) }

    func received(_ bytes: ByteBuffer) {
        guard let otherSide = self.otherSide else {
            self.stream?.received(bytes, from: self.side)
            return
        }
        if otherSide.connection.hasOutputFailed {
            self.stream?.bytesDiscarded()
        } else {
            self.stream?.bytesForwarded(bytes.readableBytes, from: self.side)
            // The bytes are flushed at the end of the read, in one packet with the FIN if that follows.
            otherSide.connection.enqueue(bytes)
        }
    }

    var forwardTarget: ForwardTarget? { self.otherSide.map { ForwardTarget($0.connection, opaqueBytes: .max) } }

    func spliced(byteCount: Int) { self.stream?.bytesForwarded(byteCount, from: self.side) }

    func readCompleted() {
        self.otherSide?.connection.flush()
        self.readMore()
    }

    /// Requests another read unless back-pressure applies.
    func readMore() {
        let isWanted = self.otherSide.map(\.connection.isWritable) ?? self.stream?.shouldRead(from: self.side) ?? false
        if isWanted { self.connection.read() }
    }

    func inputEnded() { self.stream?.inputEnded(self) }

    func becameWritable() { self.otherSide?.readMore() }

    func outputFailed() {
        // After a write error, close only if the opposite connection is gone. Otherwise data that this peer has already
        // sent can still be forwarded.
        if self.otherSide == nil { self.connection.close() }
    }

    func connectionEnded(_ error: (any Error)?) {
        // Treat a TLS shutdown without close_notify as a clean close.
        if self.tls?.isEstablished == true, case NIOSSLError.uncleanShutdown? = error as? NIOSSLError {
            self.failure = nil
        } else {
            self.failure = error
        }
        guard let stream = self.stream else { return }
        self.stream = nil
        self.otherSide = nil
        stream.sideClosed(self)
    }
}
