import HTTPWire
import NIOCore

/// A SwiftNIO channel on top of a ``SocketConnection``, for features that need SwiftNIO's libraries, such as TLS.
///
/// It supports only what the handlers of the data plane use. Unlike SwiftNIO's own channels it never reads more than was
/// requested, even when the other end has finished, and an orderly end of the output waits for all written bytes.
///
/// Confined to its event loop, which makes the unchecked conformance sound.
final class SocketChannel: @unchecked Sendable {
    let connection: SocketConnection
    private(set) lazy var pipeline = ChannelPipeline(channel: self)
    private let closePromise: EventLoopPromise<Void>
    /// The promise of a pending connect; nil once connected, and for accepted connections.
    private var connectPromise: EventLoopPromise<any Channel>?
    private var connectTimeout: Scheduled<Void>?
    /// False once the handlers have been notified of the close.
    private(set) var isOpen = true
    private(set) var isActive = false

    /// Releases NIOSSL's buffer memory while the connection is idle.
    ///
    /// Nil until a TLS handshake has completed.
    var tlsBufferReclaimer: TLSBufferReclaimer?

    // The values of SwiftNIO's `autoRead` and `allowRemoteHalfClosure` channel options.
    var isAutoRead = true
    var allowsHalfClosure = false

    private var needsChannelReadComplete = false
    /// Whether a write has failed, and the remaining input is being read so that the connection can end.
    private var isDrainingInput = false

    private(set) var isWritable = true
    private var isOutputClosing = false
    private var outputClosePromise: EventLoopPromise<Void>?
    /// The number of bytes written so far.
    private var writtenByteCount: UInt64 = 0
    /// Write promises, each fulfilled once the kernel has accepted all bytes up to its offset.
    private var writePromises: CircularBuffer<(end: UInt64, promise: EventLoopPromise<Void>)>?

    private init(_ connection: SocketConnection) {
        self.connection = connection
        self.closePromise = connection.loop.makePromise()
        connection.delegate = self
    }

    /// Wraps an accepted connection in a channel.
    ///
    /// - Parameters:
    ///   - connection: A connection without a delegate.
    ///   - configurePipeline: Adds the handlers; the connection is closed if it throws.
    static func wrapAccepted(_ connection: SocketConnection, _ configurePipeline: (any Channel) throws -> Void) {
        let channel = SocketChannel(connection)
        channel.allowsHalfClosure = true
        do {
            try configurePipeline(channel)
            connection.open()
            channel.activate()
        } catch {
            channel.close0(error: error, mode: .all, promise: nil)
        }
    }

    /// Connects to an address.
    ///
    /// - Parameters:
    ///   - address: The remote address.
    ///   - source: The local address, or nil to let the kernel choose.
    ///   - loop: The caller's event loop.
    ///   - timeout: The connect timeout in nanoseconds, or nil if the caller enforces one.
    ///   - allowsHalfClosure: Whether the channel stays writable after the peer half-closes.
    ///   - configure: Adds the handlers.
    /// - Returns: The channel, before `channelActive` fires; or an `IOError`, `ChannelError.connectTimeout` or the
    ///   error from `configure`.
    static func connect(
        to address: SocketAddress,
        from source: SocketAddress? = nil,
        on loop: EpollEventLoop,
        timeout: UInt64? = nil,
        allowsHalfClosure: Bool = false,
        _ configure: (SocketChannel) throws -> Void
    ) -> EventLoopFuture<any Channel> {
        let channel = SocketChannel(SocketConnection(to: address, from: source, on: loop))
        channel.allowsHalfClosure = allowsHalfClosure
        let promise = loop.makePromise(of: (any Channel).self)
        channel.connectPromise = promise
        do {
            try configure(channel)
        } catch {
            channel.connectFailed(error)
            return promise.futureResult
        }
        guard let timeout else { return promise.futureResult }
        let time = TimeAmount.nanoseconds(Int64(clamping: timeout))
        channel.connectTimeout = loop.scheduleTask(in: time) {
            channel.connectFailed(ChannelError.connectTimeout(time))
        }
        return promise.futureResult
    }

    private func connectFailed(_ error: any Error) {
        guard let promise = self.connectPromise.take() else { return }
        self.connectTimeout?.cancel()
        promise.fail(error)
        self.close0(error: error, mode: .all, promise: nil)
    }

    private func activate() {
        self.pipeline.syncOperations.fireChannelRegistered()
        guard self.isOpen else { return }
        self.isActive = true
        self.pipeline.syncOperations.fireChannelActive()
        self.flush0()
        self.readIfAutoReadOrDraining()
    }

    private func readIfAutoReadOrDraining() {
        guard self.isActive else { return }
        if self.isDrainingInput {
            self.connection.read()
        } else if self.isAutoRead {
            self.pipeline.syncOperations.read()
        }
    }

    // MARK: Writing

    /// Writes bytes; `promise` succeeds when the kernel has accepted them.
    func write(_ bytes: ByteBuffer, promise: EventLoopPromise<Void>?) {
        guard !self.isOutputClosing else {
            promise?.fail(ChannelError.outputClosed)
            return
        }
        self.writtenByteCount += UInt64(bytes.readableBytes)
        if let promise {
            if self.writePromises == nil { self.writePromises = CircularBuffer(initialCapacity: 4) }
            self.writePromises?.append((self.writtenByteCount, promise))
        }
        self.tlsBufferReclaimer?.didEncrypt(bytes)
        self.connection.enqueue(bytes)
        self.updateWritability()
    }

    /// Completes the promises for bytes that the kernel has accepted.
    func completeWritePromises() {
        guard self.writePromises != nil, self.connectPromise == nil else { return }
        // Check for a write failure only after reading `queuedBytes`, because that getter sends any batched write, which may fail.
        let taken = self.writtenByteCount - UInt64(self.connection.queuedBytes)
        guard !self.connection.hasOutputFailed else { return }
        while let first = self.writePromises?.first, first.end <= taken {
            self.writePromises?.removeFirst()
            first.promise.succeed(())
        }
    }

    /// Informs the handlers when the channel's writability has changed.
    func updateWritability() {
        guard self.isWritable != self.connection.isWritable else { return }
        self.isWritable = self.connection.isWritable
        self.pipeline.syncOperations.fireChannelWritabilityChanged()
    }

    // MARK: Closing

    /// Half-closes the connection once all written bytes are sent.
    func closeOutput(promise: EventLoopPromise<Void>?) {
        guard !self.isOutputClosing else {
            promise?.fail(ChannelError.outputClosed)
            return
        }
        self.isOutputClosing = true
        self.outputClosePromise = promise
        self.connection.endOutput()
        self.completeWritePromises()
    }

    /// Closes the connection, and informs the handlers.
    func closeAll(error: any Error, promise: EventLoopPromise<Void>?) {
        self.completeWritePromises()
        guard self.isOpen else {
            promise?.fail(ChannelError.alreadyClosed)
            return
        }
        self.isOpen = false
        self.connection.close()
        for (_, promise) in self.writePromises.take() ?? [] { promise.fail(error) }
        self.outputClosePromise.take()?.fail(error)
        promise?.succeed(())
        if self.isActive {
            self.isActive = false
            self.pipeline.syncOperations.fireChannelInactive()
        }
        self.pipeline.syncOperations.fireChannelUnregistered()
    }

    var closeFuture: EventLoopFuture<Void> { self.closePromise.futureResult }
}

extension SocketChannel: ConnectionDelegate {
    func connected() {
        guard let promise = self.connectPromise.take() else { return }
        self.connectTimeout?.cancel()
        self.connectTimeout = nil
        promise.succeed(self)
        if self.isOpen { self.activate() }
    }

    func received(_ bytes: ByteBuffer) {
        self.needsChannelReadComplete = true
        self.tlsBufferReclaimer?.willDecrypt()
        self.pipeline.syncOperations.fireChannelRead(NIOAny(bytes))
    }

    func readCompleted() {
        if self.needsChannelReadComplete {
            self.needsChannelReadComplete = false
            self.pipeline.syncOperations.fireChannelReadComplete()
        }
        self.readIfAutoReadOrDraining()
    }

    func inputEnded() {
        self.needsChannelReadComplete = false
        self.pipeline.syncOperations.fireChannelReadComplete()
        if self.allowsHalfClosure {
            self.pipeline.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        } else if self.isOpen {
            self.close0(error: ChannelError.eof, mode: .all, promise: nil)
        }
    }

    func writeProgressed() { self.completeWritePromises() }

    func becameWritable() { self.updateWritability() }

    func outputEnded() {
        self.completeWritePromises()
        self.outputClosePromise.take()?.succeed(())
        self.pipeline.fireUserInboundEventTriggered(ChannelEvent.outputClosed)
    }

    func outputFailed() {
        // After a write failure, the connection ends only once its input is read. Read it here, since a handler that
        // has paused reading has no timeout.
        self.isDrainingInput = true
        self.connection.read()
    }

    func connectionEnded(_ error: (any Error)?) {
        if self.connectPromise != nil { self.connectFailed(error ?? ChannelError.eof) }
        if self.isOpen, let error { self.pipeline.syncOperations.fireErrorCaught(error) }
        if self.isOpen {
            if error == nil, !self.connection.hasOutputFailed {
                self.completeWritePromises()
                self.outputClosePromise.take()?.succeed(())
            }
            self.close0(error: error ?? ChannelError.eof, mode: .all, promise: nil)
        }
        self.removeHandlers(pipeline: self.pipeline)
        self.tlsBufferReclaimer.take()?.cancelIdleCheck()
        self.closePromise.succeed(())
    }
}
