import NIOCore

/// The functions that SwiftNIO requires of a channel.
extension SocketChannel: Channel {
    var eventLoop: any EventLoop { self.connection.loop }
    var allocator: ByteBufferAllocator { ByteBufferAllocator() }
    var parent: (any Channel)? { nil }
    var _channelCore: any ChannelCore { self }
    var localAddress: SocketAddress? { ListeningSocket.boundAddress(of: self.connection.socket) }
    var remoteAddress: SocketAddress? { ListeningSocket.peerAddress(of: self.connection.socket) }

    func setOption<Option: ChannelOption>(_ option: Option, value: Option.Value) -> EventLoopFuture<Void> {
        self.eventLoop.submit { try Options(channel: self).setOption(option, value: value) }
    }

    func getOption<Option: ChannelOption>(_ option: Option) -> EventLoopFuture<Option.Value> {
        self.eventLoop.submit { try Options(channel: self).getOption(option) }
    }

    var syncOptions: (any NIOSynchronousChannelOptions)? { Options(channel: self) }

    /// The channel options that handlers use.
    ///
    /// All others are unsupported.
    private struct Options: NIOSynchronousChannelOptions {
        let channel: SocketChannel

        func setOption<Option: ChannelOption>(_ option: Option, value: Option.Value) throws {
            switch (option, value) {
            case (is ChannelOptions.Types.AutoReadOption, let value as Bool):
                let isNew = value && !self.channel.isAutoRead
                self.channel.isAutoRead = value
                if isNew, self.channel.isActive { self.channel.pipeline.syncOperations.read() }
            case (is ChannelOptions.Types.AllowRemoteHalfClosureOption, let value as Bool):
                self.channel.allowsHalfClosure = value
            default: throw ChannelError.operationUnsupported
            }
        }

        func getOption<Option: ChannelOption>(_ option: Option) throws -> Option.Value {
            let value: Any? =
                switch option {
                case is ChannelOptions.Types.AutoReadOption: self.channel.isAutoRead
                case is ChannelOptions.Types.AllowRemoteHalfClosureOption: self.channel.allowsHalfClosure
                case is ChannelOptions.Types.BufferedWritableBytesOption: self.channel.connection.queuedBytes
                default: nil
                }
            guard let value = value as? Option.Value else { throw ChannelError.operationUnsupported }
            return value
        }
    }
}

extension SocketChannel: NIOTransportAccessibleChannelCore {
    func withUnsafeTransport<Result>(_ body: (NIOBSDSocket.Handle) throws -> Result) throws -> Result {
        guard self.connection.socket >= 0 else { throw ChannelError.ioOnClosedChannel }
        return try body(self.connection.socket)
    }

    func localAddress0() throws -> SocketAddress {
        guard let address = self.localAddress else { throw ChannelError.unknownLocalAddress }
        return address
    }

    func remoteAddress0() throws -> SocketAddress {
        guard let address = self.remoteAddress else { throw ChannelError.operationUnsupported }
        return address
    }

    // Always fails, since the channel is already registered, bound and connected when it is created.
    func register0(promise: EventLoopPromise<Void>?) {
        promise?.fail(ChannelError.inappropriateOperationForState)
    }
    func bind0(to: SocketAddress, promise: EventLoopPromise<Void>?) {
        promise?.fail(ChannelError.operationUnsupported)
    }
    func connect0(to: SocketAddress, promise: EventLoopPromise<Void>?) {
        promise?.fail(ChannelError.operationUnsupported)
    }

    func write0(_ data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard self.isOpen else {
            promise?.fail(ChannelError.ioOnClosedChannel)
            return
        }
        guard case .byteBuffer(let bytes) = self.unwrapData(data, as: IOData.self) else {
            promise?.fail(ChannelError.operationUnsupported)
            return
        }
        self.write(bytes, promise: promise)
    }

    func flush0() {
        self.connection.flush()
        self.completeWritePromises()
        self.updateWritability()
    }

    func read0() { self.connection.read() }

    func close0(error: any Error, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        switch mode {
        case .all: self.closeAll(error: error, promise: promise)
        case .output: self.closeOutput(promise: promise)
        case .input: promise?.fail(ChannelError.operationUnsupported)
        }
    }

    func triggerUserOutboundEvent0(_ event: Any, promise: EventLoopPromise<Void>?) {
        promise?.fail(ChannelError.operationUnsupported)
    }

    func channelRead0(_ data: NIOAny) {}
    func errorCaught0(error: any Error) {}
}
