import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Protocol upgrades, such as WebSocket, and the resulting tunnels.
///
/// Tunnel bytes are forwarded like unbounded bodies, with the same back-pressure. Either side may half-close; the
/// tunnel ends when either connection closes.
enum Tunnel {
    /// A WebSocket Close frame with status 1001, "going away" (RFC 6455 section 7.4.1).
    private static let webSocketGoingAwayFrame: [UInt8] = [0x88, 0x02, 0x03, 0xE9]
    /// How long a backend has to respond to a Close frame, in nanoseconds.
    private static let closeHandshakeTimeout: UInt64 = 5_000_000_000

    // MARK: The request

    /// Whether the request is an extended CONNECT, where any 2xx means that the tunnel is open.
    static func isExtendedConnect(_ exchange: Exchange) -> Bool {
        exchange.streamVersion != nil && exchange.connection.stream?.requestsUpgrade == true
    }

    /// Returns the allowed protocol that the client's `Upgrade` header requests, in the client's spelling.
    static func requestedProtocol(of exchange: Exchange, _ rawHead: UnsafeRawBufferPointer) -> [UInt8]? {
        let protocols = exchange.routeSettings?.allowedUpgrades ?? exchange.snapshot.settings.allowedUpgrades
        return protocols.protocolRequested(by: exchange.parser, in: rawHead).map { Array($0.slice(of: rawHead)) }
    }

    /// Whether the request sent to the backend asks for a protocol upgrade.
    static func isUpgradeRequested(by exchange: Exchange) -> Bool { exchange.extras?.upgradeProtocol != nil }

    /// Whether an upgrade request fell back to HTTP/1.1 because its HTTP/2 backend lacks extended CONNECT.
    ///
    /// If that attempt also fails, the client is told that the upgrade is not implemented.
    static func isHTTP1Fallback(_ exchange: Exchange, pool: PerLoopPoolState) -> Bool {
        pool.http2Pool != nil && exchange.backend?.lacksExtendedConnect == true && self.isUpgradeRequested(by: exchange)
            && exchange.stateMachine.response == .pending
    }

    /// Adds `Connection` and `Upgrade` headers to a request or response head.
    static func writeUpgradeHeaders(_ protocolName: [UInt8], to head: inout ByteBuffer) {
        // Insert the headers before the empty line that ends the head.
        head.moveWriterIndex(to: head.writerIndex - 2)
        head.writeStaticString("Connection: Upgrade\r\nUpgrade: ")
        head.writeBytes(protocolName)
        head.writeStaticString("\r\n\r\n")
    }

    /// Returns the protocol accepted by the just-parsed response, or nil if it is not the requested one.
    static func acceptedUpgradeProtocol(of exchange: Exchange, _ rawHead: UnsafeRawBufferPointer) -> [UInt8]? {
        let parser = exchange.parser
        guard let protocolName = exchange.extras?.upgradeProtocol,
            protocolName.withUnsafeBytes({ parser.responseUpgrades(to: $0, in: rawHead) }),
            exchange.connection.stream?.isUpgradeAccepted(by: parser, in: rawHead) != false
        else { return nil }
        return protocolName
    }

    // MARK: The tunnel

    /// Forwards the bytes that the client sent through the tunnel to the backend.
    static func forwardClientInput(of exchange: Exchange) {
        guard let upstream = exchange.upstream, var bytes = exchange.connection.input.unprocessedBytes.take() else {
            return
        }
        _ = exchange.requestBodyReader.read(&bytes, as: .plain) { upstream.enqueue($0) }
        exchange.attempt?.needsFlush = true
        exchange.setDeadline(now: exchange.worker.now)
    }

    /// Propagates the client's half-close to the backend.
    static func clientHalfClosed(in exchange: Exchange, now: UInt64) {
        exchange.stateMachine.requestEnded()
        exchange.setDeadline(now: now)
        exchange.attempt?.needsFlush = false
        exchange.upstream?.endOutput()
    }

    /// Propagates the backend's half-close to the client.
    static func backendHalfClosed(in exchange: Exchange, now: UInt64) {
        guard exchange.stateMachine.response == .tunnel else { return }
        exchange.stateMachine.backendHalfClosed()
        exchange.setDeadline(now: now)
        exchange.connection.endOutput()
    }

    /// Ends the tunnel when the backend closes; data already received still reaches the client (RFC 9110 section
    /// 9.3.6).
    ///
    /// Returns the failure reason, or nil for a clean close.
    static func backendClosed(of exchange: Exchange, error: (any Error)?) -> LocalResponseReason? {
        // After the backend's half-close or Close frame, a close or reset is not a failure.
        let isBroken =
            (error is IOError || error is HTTP2BackendError || error is StreamRefusedError)
            && exchange.stateMachine.response == .tunnel && !exchange.responseBodyReader.hasSeenCloseFrame
        guard isBroken else { return nil }
        exchange.connection.stream?.markTunnelBackendFailed()
        // A WebSocket client that half-closes has left, whereas that of another protocol may still await output.
        let hasHalfClosed: Bool =
            exchange.stateMachine.request == .complete || exchange.connection.connection?.hasPeerClosed == true
        let frames: BodyReader = exchange.requestBodyReader
        let isFinished: Bool = frames.hasSeenCloseFrame || frames.canInsertCloseFrame && hasHalfClosed
        return isFinished ? .resetAfterClose : .connectionTerminated
    }

    /// Whether an exchange is a tunnel to a backend's server, whose load stays the same when the backend is renamed.
    static func isOpen(_ exchange: Exchange, to backend: SharedBackendState) -> Bool {
        exchange.stateMachine.isTunnel && exchange.attempt != nil && exchange.backend?.shared.load === backend.load
    }

    /// Ends an event loop's tunnels to a backend that is past its drain deadline.
    static func closeAll(to backend: SharedBackendState, on worker: Worker) {
        func isAffected(_ connection: ClientConnection) -> Bool {
            connection.exchange.map { self.isOpen($0, to: backend) } ?? false
        }
        for connection in worker.clients.connections(where: isAffected) where isAffected(connection) {
            self.close(on: connection, reason: .backendWithdrawn)
        }
    }

    /// Ends a tunnel in order, with a Close frame to both sides of a WebSocket.
    static func close(on connection: ClientConnection, reason: LocalResponseReason) {
        let now: UInt64 = connection.worker.now
        if self.sendGoingAwayToBackend(of: connection), let exchange = connection.exchange {
            self.closeBackend(of: exchange, timeout: self.closeHandshakeTimeout, now: now)
        }
        self.sendGoingAwayToClient(of: connection)
        connection.exchange?.finish(reason, now: now)
    }

    /// Whether a tunnel is an open WebSocket on which neither side is partway through a frame.
    static func isBetweenFrames(_ exchange: Exchange) -> Bool {
        exchange.requestBodyReader.canInsertCloseFrame && exchange.responseBodyReader.canInsertCloseFrame
    }

    /// Sends a Close frame to both sides of a WebSocket.
    static func sendWebSocketGoingAway(on connection: ClientConnection) {
        _ = self.sendGoingAwayToBackend(of: connection)
        self.sendGoingAwayToClient(of: connection)
    }

    /// Sends a Close frame to a WebSocket backend and returns true, unless a frame from the client is incomplete.
    private static func sendGoingAwayToBackend(of connection: ClientConnection) -> Bool {
        guard let exchange = connection.exchange, exchange.stateMachine.request == .tunnel,
            exchange.requestBodyReader.canInsertCloseFrame, let upstream = exchange.upstream
        else { return false }
        // Frames to a server are masked (RFC 6455 section 5.3).
        let frame: [UInt8] = self.webSocketGoingAwayFrame
        let key: [UInt8] = withUnsafeBytes(of: UInt32.random(in: 0 ... .max)) { Array($0) }
        let header: [UInt8] = [frame[0], frame[1] | 0x80]
        let payload: [UInt8] = zip(frame[2...], key).map { $0 ^ $1 }
        upstream.send(ByteBuffer(bytes: header + key + payload))
        return true
    }

    /// Sends a Close frame to a WebSocket client, unless a frame from the backend is incomplete.
    private static func sendGoingAwayToClient(of connection: ClientConnection) {
        guard let exchange = connection.exchange, exchange.stateMachine.response == .tunnel,
            exchange.responseBodyReader.canInsertCloseFrame
        else { return }
        connection.send(ByteBuffer(bytes: self.webSocketGoingAwayFrame))
        if connection.stream != nil { connection.endOutput() }
    }

    /// Closes the backend connection once the client's last bytes are written.
    static func closeBackend(of exchange: Exchange, timeout: UInt64? = nil, now: UInt64) {
        guard let upstream = exchange.upstream else { return }
        exchange.upstream = nil
        upstream.closeWhenWritten(timeout: timeout, now: now)
    }
}

extension Exchange {
    /// Turns the two connections into a tunnel after the backend's 101.
    func openTunnel(to pool: PerLoopPoolState, now: UInt64) {
        self.stateMachine.tunnelOpened()
        self.upstream?.allowHalfClosure()
        let protocolName = String(decoding: self.extras?.upgradeProtocol ?? [], as: UTF8.self).lowercased()
        (self.requestBodyReader, self.responseBodyReader) =
            protocolName == "websocket"
            ? (.webSocketReader(fromClient: true), .webSocketReader(fromClient: false))
            : (BodyReader(ResponseFraming.untilClose), BodyReader(ResponseFraming.untilClose))
        self.releaseReplayBuffers()
        if let extras = self.extras { RetryHandler.releaseRetryPermit(extras, pool: pool) }
        self.stats.status = 101
        self.stats.responseStartedAt = now
        if let backend = self.backend { pool.recordSuccess(backend: backend, isAimed: self.isAimed) }
        // Count the 101 response now, because the tunnel may stay open for days.
        pool.metrics.countResponse(status: 101)
        pool.metrics.requestDurations.record(nanoseconds: now &- self.stats.startedAt)
        pool.metrics.headTimes.regular.record(nanoseconds: self.stats.headTime(now: now))
        self.connection.listener.metrics.openTunnels += 1
        if self.span != nil { ExchangeTracing.tunnelOpened(for: self) }
    }
}
