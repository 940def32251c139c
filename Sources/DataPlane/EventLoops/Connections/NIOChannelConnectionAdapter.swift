import HTTPWire
package import NIOCore
import NIOSSL
import NIOTLS

/// Exposes a SwiftNIO pipeline, as used for TLS or the PROXY protocol, as a ``Connection``.
///
/// It is the pipeline's last handler. Events that the delegate's own calls trigger are deferred, so the delegate is
/// never called reentrantly.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class NIOChannelConnectionAdapter: Connection, ChannelInboundHandler, RemovableChannelHandler, @unchecked Sendable
{
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// The events delivered to the delegate.
    private enum Event {
        case connected
        case secured(String?)
        case received(ByteBuffer)
        case inputEnded
        case readEnded
        case becameWritable
        case outputEnded
        case other(Any)
        case ended
    }

    /// The connection's TLS state, or nil for a plaintext connection.
    let tls: TLSConnectionState?
    private let loop: EpollEventLoop
    private var context: ChannelHandlerContext?
    /// Unflushed bytes of a TLS connection, queued because NIOSSL keeps a buffer as large as the largest flush.
    private var tlsWriteQueue: TLSWriteQueue?
    /// Releases NIOSSL's buffer memory while the connection is idle.
    ///
    /// Nil until the TLS handshake has completed.
    private var tlsBufferReclaimer: TLSBufferReclaimer?
    private var hasUnflushedWrites = false
    fileprivate(set) var failure: (any Error)?
    private var isClosed = false

    /// The nesting depth of calls into the channel pipeline, used to detect reentrant events.
    private var pipelineCallDepth = 0
    /// Events deferred during reentrant calls.
    private var pendingEvents: [Event] = []

    init(tls: TLSConnectionState?, on loop: EpollEventLoop) {
        self.tls = tls
        self.loop = loop
        if tls != nil { self.tlsWriteQueue = TLSWriteQueue() }
    }

    // MARK: Delegate events

    /// Whether the delegate may be called now: no handler call is in progress and no event is pending.
    private var canNotifyDelegate: Bool { self.pipelineCallDepth == 0 && self.pendingEvents.isEmpty }

    private func notify(_ event: Event) {
        if self.canNotifyDelegate { self.deliver(event) } else { self.notifyDelegateLater(event) }
    }

    private func notifyDelegateLater(_ event: Event) {
        self.pendingEvents.append(event)
        self.loop.resumeAfterCurrentEvents(self)
    }

    private func deliver(_ event: Event) {
        guard let delegate = self.delegate else { return }
        switch event {
        case .connected: delegate.connected()
        case .secured(let agreed): delegate.tlsEstablished(agreed)
        case .received(let bytes): delegate.received(bytes)
        case .inputEnded: delegate.inputEnded()
        case .readEnded: delegate.readCompleted()
        case .becameWritable: delegate.becameWritable()
        case .outputEnded: delegate.outputEnded()
        case .other(let event): delegate.userEventTriggered(event)
        case .ended:
            self.delegate = nil
            delegate.connectionEnded(self.failure)
        }
    }

    override func becameReady(_ events: SocketEvents, now: UInt64) {
        let pendingEvents = self.pendingEvents
        self.pendingEvents = []
        for event in pendingEvents { self.deliver(event) }
    }

    /// Runs an operation on the channel pipeline, deferring any delegate events that it triggers reentrantly.
    private func withPipeline(_ body: (ChannelHandlerContext) -> Void) {
        guard let context = self.context else { return }
        self.pipelineCallDepth += 1
        body(context)
        self.pipelineCallDepth -= 1
    }

    // MARK: Connection operations

    override func send(_ bytes: ByteBuffer) {
        guard self.tlsWriteQueue != nil, !self.hasUnflushedWrites,
            1...TLSWriteQueue.maxBytesPerFlush ~= bytes.readableBytes
        else {
            super.send(bytes)
            return
        }
        self.withPipeline { self.encrypt(bytes, in: $0) }
    }

    private func encrypt(_ chunk: ByteBuffer, in context: ChannelHandlerContext) {
        self.tlsBufferReclaimer?.willEncrypt()
        context.writeAndFlush(self.wrapOutboundOut(chunk), promise: nil)
    }

    override func enqueue(_ bytes: ByteBuffer) {
        self.hasUnflushedWrites = true
        if self.tlsWriteQueue != nil {
            self.tlsWriteQueue?.append(bytes)
        } else {
            self.withPipeline { $0.write(self.wrapOutboundOut(bytes), promise: nil) }
        }
    }

    override func flush() {
        guard self.hasUnflushedWrites else { return }
        self.hasUnflushedWrites = false
        self.withPipeline { context in
            guard self.tlsWriteQueue != nil else {
                context.flush()
                return
            }
            while let chunk = self.tlsWriteQueue?.takeNextChunkToSend() { self.encrypt(chunk, in: context) }
        }
    }

    override var needsFlush: Bool { self.hasUnflushedWrites }

    /// The underlying socket; nil once the connection is over.
    private var socketConnection: SocketConnection? { (self.context?.channel as? SocketChannel)?.connection }

    override func requirePermit(_ permit: WritePermit) { self.socketConnection?.requirePermit(permit) }

    override func reserveRoom(upTo count: Int) -> Int { self.socketConnection?.reserveRoom(upTo: count) ?? count }

    override var queuedBytes: Int { self.socketConnection?.queuedBytes ?? 0 }

    override var unacknowledgedBytes: Int { self.socketConnection?.unacknowledgedBytes ?? 0 }

    override var roundTrip: Int? { self.socketConnection?.roundTrip }

    override var isPeerUnresponsive: Bool { self.socketConnection?.isPeerUnresponsive ?? false }

    override var hasPeerClosed: Bool { self.socketConnection?.hasPeerClosed ?? false }

    override var isUnfitForReuse: Bool { self.socketConnection?.isUnfitForReuse ?? true }

    override func read() { self.withPipeline { $0.read() } }

    override var mayHaveMoreInput: Bool { self.socketConnection?.mayHaveMoreInput ?? false }

    override func endOutput() {
        self.flush()
        self.withPipeline { context in
            let written = context.eventLoop.makePromise(of: Void.self)
            written.futureResult.assumeIsolated().whenComplete { _ in
                self.withPipeline { $0.close(mode: .output, promise: nil) }
                self.notify(.outputEnded)
            }
            context.writeAndFlush(self.wrapOutboundOut(ByteBuffer()), promise: written)
        }
    }

    override func closeWhenSent() {
        self.flush()
        self.withPipeline { context in
            let written = context.eventLoop.makePromise(of: Void.self)
            written.futureResult.assumeIsolated().whenComplete { _ in self.close() }
            context.writeAndFlush(self.wrapOutboundOut(ByteBuffer()), promise: written)
        }
    }

    override func close(isOrderly: Bool) {
        self.withPipeline { context in
            if let tls = self.tls { tls.close(isOrderly: isOrderly) } else { context.close(promise: nil) }
        }
    }

    override func reset() {
        if let socket = self.socketConnection?.socket { StreamSocket.resetOnClose(socket) }
        self.close(isOrderly: false)
    }

    override var remoteEndpoint: ProxyProtocolHeader.AddressAndPort? {
        ProxyProtocolHeader.AddressAndPort(self.context?.channel.remoteAddress)
    }
    override var localEndpoint: ProxyProtocolHeader.AddressAndPort? {
        ProxyProtocolHeader.AddressAndPort(self.context?.channel.localAddress)
    }

    // MARK: Channel events

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        // Disable `autoRead`, which sends every read request through the whole pipeline and so costs more than explicit
        // reads.
        try? context.channel.syncOptions?.setOption(.autoRead, value: false)
        self.tls?.handlerAdded(to: context.channel)
    }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        self.tlsBufferReclaimer = nil
        self.tls?.handlerRemoved()
        // Report the close here too, since `channelInactive` is not fired if the connection fails during activation.
        self.notifyClosed()
    }

    func channelActive(context: ChannelHandlerContext) { self.notify(.connected) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = self.unwrapInboundIn(data)
        self.tlsBufferReclaimer?.didDecrypt(bytes)
        if self.canNotifyDelegate { self.delegate?.received(bytes) } else { self.notifyDelegateLater(.received(bytes)) }
    }

    func channelReadComplete(context: ChannelHandlerContext) {
        if self.canNotifyDelegate { self.delegate?.readCompleted() } else { self.notifyDelegateLater(.readEnded) }
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        self.isWritable = context.channel.isWritable
        if self.isWritable { self.notify(.becameWritable) }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if let event = event as? ChannelEvent {
            if event == .inputClosed { self.notify(.inputEnded) }
        } else if case .handshakeCompleted(let agreed)? = event as? TLSUserEvent {
            if let channel = context.channel as? SocketChannel { self.tlsHandshakeEnded(on: channel) }
            self.notify(.secured(agreed))
        } else {
            self.notify(.other(event))
        }
    }

    private func tlsHandshakeEnded(on channel: SocketChannel) {
        guard channel.connection.socket >= 0 else { return }
        // Send the ACK now. No reply follows a TLS 1.3 client's Finished message, so Nagle's algorithm would hold its
        // request for the 40 ms of a delayed ACK.
        StreamSocket.setDelayedACKs(on: channel.connection.socket, false)
        self.tlsBufferReclaimer = self.tlsBufferReclaimer ?? TLSBufferReclaimer(of: channel.connection)
        channel.tlsBufferReclaimer = self.tlsBufferReclaimer
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        // Keep the first error, since later ones may be its consequences.
        self.failure = self.failure ?? error
        // Do not close just because the peer omitted close_notify. The channel's next event tells whether it half-closed or fully closed.
        if self.tls?.isEstablished == true, case NIOSSLError.uncleanShutdown = error { return }
        self.close(isOrderly: false)
    }

    func channelInactive(context: ChannelHandlerContext) { self.notifyClosed() }

    /// Notifies the delegate once that the connection has closed.
    private func notifyClosed() {
        guard !self.isClosed else { return }
        self.isClosed = true
        self.notify(.ended)
    }
}

extension Connection {
    /// Adds a final handler to a configured SwiftNIO pipeline, which exposes the channel as a ``Connection``.
    ///
    /// `tls` is nil for plaintext.
    package static func attach(
        to pipeline: ChannelPipeline.SynchronousOperations,
        tls: TLSConnectionState?,
        on loop: EpollEventLoop
    ) throws -> Connection {
        let connection = NIOChannelConnectionAdapter(tls: tls, on: loop)
        try pipeline.addHandler(connection)
        return connection
    }

    /// Opens a TLS connection.
    ///
    /// The delegate is notified when TCP connects and again after the handshake.
    ///
    /// `header` is an optional PROXY header to send before the handshake.
    package static func connect(
        to address: SocketAddress,
        from source: SocketAddress? = nil,
        tls: TLSConnectionState,
        proxyHeader header: ByteBuffer? = nil,
        on loop: EpollEventLoop
    ) -> Connection {
        let connection = NIOChannelConnectionAdapter(tls: tls, on: loop)
        SocketChannel.connect(to: address, from: source, on: loop, allowsHalfClosure: true) { channel in
            let pipeline = channel.pipeline.syncOperations
            if let header { try pipeline.addHandler(ProxyProtocolHeaderSender(header)) }
            try pipeline.addHandlers([tls.handler, connection])
        }
        .whenFailure { connection.failure = connection.failure ?? $0 }
        return connection
    }
}
