import NIOCore
import NIOSSL
import TLS

/// A pending ``HTTPClient`` request.
///
/// Confined to its event loop.
final class HTTPClientExchange: @unchecked Sendable {
    let request: HTTPClient.Request
    private var promise: EventLoopPromise<HTTPClient.Response>?
    /// The connection that currently carries the request.
    fileprivate weak var connection: HTTPClientConnection?

    init(_ request: HTTPClient.Request, _ promise: EventLoopPromise<HTTPClient.Response>) {
        self.request = request
        self.promise = promise
    }

    var isFinished: Bool { self.promise == nil }

    /// Completes the request; later calls have no effect.
    ///
    /// A failure closes the connection.
    func complete(_ result: Result<HTTPClient.Response, any Error>) {
        let promise = self.promise
        self.promise = nil
        if case .failure = result { self.connection?.close() }
        promise?.completeWith(result)
    }

    /// The serialized request.
    var serializedRequest: ByteBuffer {
        let request = self.request
        var head = "\(request.method) \(request.address.target) HTTP/1.1\r\nHost: \(request.address.hostHeader)\r\n"
        if !request.headers.contains(where: { $0.name.lowercased() == "user-agent" }) { head += "User-Agent: apus\r\n" }
        for header in request.headers { head += "\(header.name): \(header.value)\r\n" }
        if !request.body.isEmpty || request.method == "POST" { head += "Content-Length: \(request.body.count)\r\n" }
        if !request.isRetryable { head += "Connection: close\r\n" }
        var bytes = ByteBuffer(string: "\(head)\r\n")
        bytes.writeBytes(request.body)
        return bytes
    }
}

/// An ``HTTPClient`` connection, which carries one request at a time.
final class HTTPClientConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// How long a server has to close a connection that will not be reused.
    ///
    /// The side that closes first keeps its port in TIME-WAIT, and only the client has few ports.
    private static let serverCloseTimeout: TimeAmount = .seconds(1)

    /// Called with the connection when it can serve another request.
    private let onIdle: (HTTPClientConnection) -> Void
    private var context: ChannelHandlerContext?
    private var exchange: HTTPClientExchange?
    private var reader = BufferedResponseReader(isHeadRequest: false, maxBodySize: 0)
    /// Called if the connection closes before the first response byte.
    private var retryOnEarlyClose: (() -> Void)?
    private var scheduledClose: Scheduled<Void>?
    private var failureReason: String?
    /// Whether the connection closed without a TLS close_notify, so the response may be truncated.
    private var closedWithoutCloseNotify = false

    init(onIdle: @escaping (HTTPClientConnection) -> Void) {
        self.onIdle = onIdle
    }

    func handlerAdded(context: ChannelHandlerContext) { self.context = context }

    func handlerRemoved(context: ChannelHandlerContext) {
        self.context = nil
        self.scheduledClose.take()?.cancel()
    }

    var isClosed: Bool { self.context == nil }

    /// Sends a request.
    ///
    /// `retryOnEarlyClose` is called if a reused connection closes before the first response byte. If it is nil, the
    /// request fails.
    func send(_ exchange: HTTPClientExchange, retryOnEarlyClose: (() -> Void)?) {
        guard !exchange.isFinished, let context = self.context, context.channel.isActive else {
            self.close()
            if let retryOnEarlyClose {
                retryOnEarlyClose()
            } else {
                exchange.complete(.failure(HTTPClient.Failure(text: self.failureReason ?? "invalid response")))
            }
            return
        }
        self.scheduledClose.take()?.cancel()
        self.exchange = exchange
        self.retryOnEarlyClose = retryOnEarlyClose
        exchange.connection = self
        self.reader = BufferedResponseReader(
            isHeadRequest: exchange.request.method == "HEAD",
            maxBodySize: exchange.request.maxSize
        )
        context.writeAndFlush(self.wrapOutboundOut(exchange.serializedRequest), promise: nil)
    }

    func close() { self.context?.close(promise: nil) }

    /// Closes the connection unless it gets another request within `delay`.
    func close(after delay: TimeAmount) {
        self.scheduledClose = self.context?.eventLoop.assumeIsolated().scheduleTask(in: delay) { self.close() }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // Close the connection on unsolicited bytes, which would be mistaken for the next response.
        guard let exchange = self.exchange else { return self.close() }
        let progress = self.reader.read(self.unwrapInboundIn(data))
        if let onChunk = exchange.request.onBodyChunk, self.reader.status == 200, progress != .tooLong {
            let bytes = self.reader.takeBody()
            if !bytes.isEmpty { onChunk(bytes) }
        }
        self.handle(progress)
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        self.failureReason = self.failureReason ?? BackendTLSError(error)?.logMessage
        if case NIOSSLError.uncleanShutdown = error { self.closedWithoutCloseNotify = true }
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) {
        guard self.exchange != nil else { return }
        if self.reader.hasReceivedNoBytes, let retry = self.retryOnEarlyClose {
            self.exchange = nil
            retry()
        } else {
            self.handle(self.closedWithoutCloseNotify ? .failed : self.reader.progressAtEOF())
        }
    }

    private func handle(_ progress: BufferedResponseReader.Progress) {
        guard progress != .incomplete, let exchange = self.exchange else { return }
        self.exchange = nil
        self.retryOnEarlyClose = nil
        switch progress {
        case .incomplete: break
        case .complete:
            let response = HTTPClient.Response(
                status: self.reader.status ?? 0,
                headers: self.reader.headers,
                body: Array(self.reader.bodyBuffer.readableBytesView)
            )
            if self.reader.isKeepAlive, exchange.request.isRetryable {
                self.onIdle(self)
            } else {
                self.close(after: Self.serverCloseTimeout)
            }
            exchange.complete(.success(response))
        case .tooLong: exchange.complete(.failure(HTTPClient.Failure.tooLarge))
        case .failed: exchange.complete(.failure(HTTPClient.Failure(text: self.failureReason ?? "invalid response")))
        }
    }
}
