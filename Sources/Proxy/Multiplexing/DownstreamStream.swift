import EventLoops
import HTTPWire
import Multiplexing
import NIOCore
import Routing

/// One stream of a client's connection, which serves one request.
///
/// Its ``ClientConnection`` reads a request of HTTP/1.1 and writes an answer of HTTP/1.1, so these requests are processed like
/// all others.
final class DownstreamStream: FramedConnection {
    /// Tells the ``ClientConnection`` that what came on the stream is no request.
    struct Fault { let reason: AnswerReason }

    let connection: any DownstreamParent
    let peer: StreamPeer
    private var isBegun = false
    /// Whether the client has ended its side of the whole connection, and so grants no more window either.
    private(set) var isConnectionFinished = false
    private var isTunnelBroken = false

    init(_ stream: MessageStream, connection: any DownstreamParent) {
        self.connection = connection
        self.peer = connection.peer
        super.init(stream, of: connection)
    }

    /// Whether the client asks for another protocol, so that it would take any success for the tunnel (RFC 8441).
    var asksForProtocol: Bool { self.stream.asksForProtocol }
    /// Whether the request is a call of gRPC.
    var isCall: Bool { self.stream.isCall }
    /// The call's gRPC status; nil while it is not known.
    var callStatus: Int? { self.stream.callStatus }

    /// Whether the parsed head of a backend's answer proves that it knows the protocol that it changes to.
    func isAnswered(by parser: HeadParser, in bytes: UnsafeRawBufferPointer) -> Bool {
        self.stream.key?.isAnswered(by: parser, in: bytes) ?? true
    }

    override func streamChanged(_ news: StreamNews) {
        if !self.isBegun {
            // A stream that its client began and reset within one read needs no answer.
            guard !news.contains(.closed) else { return }
            self.begin()
        }
        if news.contains(.fault), let fault = self.stream.fault {
            self.dropText()
            self.tell { $0.told(Fault(reason: fault.rule.reason)) }
        }
        super.streamChanged(news)
    }

    private func begin() {
        self.isBegun = true
        self.connection.streamBegan(self)
        ClientConnection(worker: self.connection.worker, listener: self.peer.listener, stream: self)
            .begin(on: self)
        self.tell { $0.connected() }
    }

    /// The client has ended its side of the connection: the rest of a request never comes.
    func inputClosed() {
        if !self.asksForProtocol, !self.stream.isMessageComplete, self.stream.fault == nil { self.leave() }
    }

    /// Tells a client of gRPC why its call ends, when its answer had begun.
    func endCall(_ reason: AnswerReason) {
        guard self.isCall else { return }
        self.stream.endCall("grpc-status: \(reason.callStatus)\r\ngrpc-message: \(reason.name)\r\n")
        self.connection.flushLater()
    }

    // MARK: Tunnels

    /// The client has ended its side of the connection, and with it that of each tunnel.
    func connectionFinished() {
        self.isConnectionFinished = true
        self.deliver()
    }

    /// Only a tunnel's end of input is reported, behind all its bytes.
    override var hasFinished: Bool {
        self.asksForProtocol && (self.stream.isMessageComplete || self.isConnectionFinished)
    }

    /// The backend's connection broke, which the client is told (RFC 8441 section 5).
    func tunnelBroke() { self.isTunnelBroken = true }

    /// Ends a tunnel when the client has all that came through it, whether it has finished itself or not.
    override func closeWhenSent() {
        self.flush()
        guard self.stream.isTunnel else { return }
        self.stream.endTunnel(isBroken: self.isTunnelBroken)
        self.connection.flushLater()
    }

    // MARK: The end

    override func leave() {
        super.leave()
        self.connection.streamWasReset()
    }

    override func willEnd() { self.connection.streamEnded(self) }
}

extension SectionFault {
    var reason: AnswerReason { self == .connectUnsupported ? .notImplemented : .malformedRequest }
}
