import ApusConfiguration
import Balancing
import Base
import EventLoops
import Glibc
import HTTPWire
import Health
import NIOCore
import NIOPosix
import Routing
import TLS

extension HealthChecker {
    /// Sends the check to one address of the backend.
    func connect(_ attempt: BackendAddressFailover, checkID check: UInt64) {
        if case .datagram(let expected) = self.probe.expectedResponse {
            self.sendDatagram(attempt, expecting: expected, checkID: check)
            return
        }
        let handler: HealthCheckHandler = self.makeHandler(checkID: check)
        self.handler = handler
        let (tls, endpoint, version) = (self.tls, self.backend.endpoint, self.proxyProtocolVersion)
        let isStream = if case .response = self.probe.expectedResponse { false } else { true }
        let host =
            isStream || tls == nil
            ? nil : self.probe.request?.withUnsafeReadableBytes { BackendSNI.fromRequestHead($0) }
        let (isHTTP2, authority) = (self.isHTTP2 && !isStream, self.probe.isGRPC ? endpoint.hostHeader : nil)
        if tls == nil, !isHTTP2, self.connectRawSocket(attempt, handler, checkID: check) { return }
        if tls != nil {
            handler.onHandshakeCompleted = { [weak self] in self?.connected(.channel($0), checkID: check) }
        }
        // The backend's last address needs no connect timeout: there is no other address to fail over to, and the
        // health check has its own timeout.
        let timeout: TimeAmount = attempt.isLastAddress ? .hours(24) : .nanoseconds(Int64(clamping: attempt.timeout))
        let source: SocketAddress? = attempt.source(among: self.sourceAddresses)
        let startedAt: NIODeadline = .now()
        ClientBootstrap(group: self.eventLoop)
            .connectTimeout(timeout)
            .channelInitializer { channel in
                if self.currentCheckID == check { self.pendingConnection = .channel(channel) }
                if self.onlyConnects, let socket = channel as? any SocketOptionProvider {
                    let quickACK: NIOBSDSocket.Option = NIOBSDSocket.Option(rawValue: TCP_QUICKACK)
                    _ = socket.unsafeSetSocketOption(level: .tcp, name: quickACK, value: CInt(0))
                    _ = socket.setSoLinger(linger(l_onoff: 1, l_linger: 0))
                }
                return channel.eventLoop.makeCompletedFuture {
                    try DescriptorBudget.requireRoom(for: .background)
                    let pipeline = channel.pipeline.syncOperations
                    if tls != nil, let version { try pipeline.addHandler(ProxyProtocolHeaderSender(local: version)) }
                    if let tls {
                        try pipeline.addHandler(
                            try tls.makeTLSHandler(for: endpoint, host: host, isTCPProxy: isStream, isHTTP1: !isHTTP2)
                        )
                    }
                    if isHTTP2 {
                        let allowsHTTP1 = tls?.tlsSettings.negotiatesProtocol == true
                        try pipeline.addHandlers(
                            HTTP2HealthCheckHandler.makeChannelHandlers(
                                isSecure: tls != nil,
                                grpcAuthority: authority,
                                allowsHTTP1: allowsHTTP1
                            )
                        )
                    }
                    try pipeline.addHandler(handler)
                }.flatMap { source.map { channel.bind(to: $0) } ?? channel.eventLoop.makeSucceededVoidFuture() }
            }
            .connect(to: attempt.address)
            .whenComplete { result in
                if self.currentCheckID == check { self.pendingConnection = nil }
                if case .success = result { self.roundTrip = Int((NIODeadline.now() - startedAt).nanoseconds / 1_000) }
                switch result {
                // With TLS a connection counts as established once the handshake is done.
                case .success(let channel) where tls != nil: self.awaitTLSHandshake(channel, checkID: check)
                // Defer HTTP/2 until all handlers have seen `channelActive`.
                case .success(let channel) where isHTTP2:
                    channel.eventLoop.execute { self.connected(.channel(channel), checkID: check) }
                case .success(let channel): self.connected(.channel(channel), checkID: check)
                case .failure(let error): self.connectFailed(error, attempt, checkID: check)
                }
            }
    }

    private func makeHandler(checkID check: UInt64) -> HealthCheckHandler {
        HealthCheckHandler(expecting: self.probe.expectedResponse) { [weak self] status, failureReason in
            guard let self else { return }
            if self.currentCheckID == check { self.failureReason = failureReason }
            if let status, self.probe.drainStatuses.contains(where: { $0.contains(status) }) {
                let isAccepted: Bool = self.acceptsDrainStatus()
                self.perform(
                    self.stateMachine.receivedDrainStatus(
                        checkID: check,
                        status: status,
                        isAccepted: isAccepted,
                        using: &self.random
                    )
                )
            } else if let status {
                self.perform(
                    self.stateMachine.receivedResponse(checkID: check, status: status, using: &self.random)
                )
            } else {
                self.checkFailed(checkID: check)
            }
        }
    }

    /// Whether the check exchanges no bytes, so that it can reset its connection before the server accepts it.
    private var onlyConnects: Bool { self.probe.kind == .tcp && self.tls == nil && self.proxyProtocolVersion == nil }

    /// Connects with a raw socket; returns false if a SwiftNIO channel is needed.
    private func connectRawSocket(
        _ attempt: BackendAddressFailover,
        _ handler: HealthCheckHandler,
        checkID check: UInt64
    ) -> Bool {
        // Failing over to another address needs a per-address connect timeout, which requires a SwiftNIO channel.
        guard attempt.isLastAddress else { return false }
        let connection = self.scheduler.sockets.connect(
            to: attempt.address,
            from: attempt.source(among: self.sourceAddresses),
            isProbe: self.onlyConnects,
            handler: handler
        ) { result in
            if self.currentCheckID == check { self.pendingConnection = nil }
            switch result {
            case .success(let connection):
                if self.measuresRoundTrip { self.roundTrip = connection.roundTrip }
                self.connected(.socket(connection), checkID: check)
            case .failure(let error): self.connectFailed(error, attempt, checkID: check)
            }
        }
        self.pendingConnection = connection.map { .socket($0) }
        return connection != nil
    }

    /// Sends a UDP check; the socket connects immediately, and "connection refused" is reported later.
    private func sendDatagram(_ attempt: BackendAddressFailover, expecting expected: [UInt8], checkID check: UInt64) {
        UDPHealthCheckHandler.connect(
            to: attempt.address,
            from: attempt.source(among: self.sourceAddresses),
            on: self.eventLoop,
            expecting: expected
        ) {
            [weak self] isMatch in
            guard let self else { return }
            if let isMatch {
                if !isMatch, self.currentCheckID == check { self.failureReason = HealthCheckHandler.mismatchReason }
                self.perform(
                    self.stateMachine.receivedResponse(checkID: check, isExpected: isMatch, using: &self.random)
                )
            } else if self.currentCheckID == check {
                self.connectFailed(IOError(errnoCode: ECONNREFUSED, reason: "recv"), attempt, checkID: check)
            }
        }.whenComplete { result in
            switch result {
            case .success(let channel): self.connected(.channel(channel), checkID: check)
            case .failure(let error): self.connectFailed(error, attempt, checkID: check)
            }
        }
    }

    /// Keeps a connection whose TLS handshake is pending, or closes it if the check has already ended.
    private func awaitTLSHandshake(_ channel: any Channel, checkID check: UInt64) {
        if self.currentCheckID == check { self.connection = .channel(channel) } else { channel.close(promise: nil) }
    }

    private func connected(_ connection: HealthCheckConnection, checkID check: UInt64) {
        let action = self.stateMachine.handleConnected(checkID: check, using: &self.random)
        if case .none = action {
            // The check ended before its connection was established.
            connection.close()
            return
        }
        self.connection = connection
        // With TLS the PROXY header was sent before the handshake.
        if self.tls == nil, let version = self.proxyProtocolVersion { connection.sendProxyHeader(version) }
        self.perform(action)
    }

    /// Tries the next address after a connect failure, if there is one and time remains.
    private func connectFailed(_ error: any Error, _ attempt: BackendAddressFailover, checkID check: UInt64) {
        guard self.currentCheckID == check else { return }
        switch attempt.recordFailure(error) {
        case .next(let rest):
            self.connection?.close()
            self.connection = nil
            self.stateMachine.handleRetryAtNextAddress(checkID: check)
            self.connect(rest, checkID: check)
        // Do not blame the backend when this node runs out of file descriptors, or every backend would be marked down.
        case .exhausted(let error as IOError)
        where IOError.resourceExhaustionCodes.contains(error.errnoCode)
            && (error.errnoCode != EADDRNOTAVAIL
                || !self.sourceAddresses.contains(where: StreamSocket.isUnassigned)):
            self.perform(self.stateMachine.skipCheck(checkID: check, using: &self.random))
        case .exhausted(ChannelError.connectTimeout):
            self.checkTimedOut(checkID: check)
        case .exhausted(let error):
            self.failureReason =
                self.failureReason ?? BackendFailure.connection(LocalResponseReason(connectError: error)).message
            self.checkFailed(checkID: check)
        }
    }

}
