package import ApusConfiguration
import Base
import EventLoops
import Glibc
import Logging
import NIOConcurrencyHelpers
package import NIOCore
import NIOPosix
import TLS

/// An HTTP client for requests that Apus originates, using the same TLS code as backend connections.
///
/// Connections are kept alive briefly, since requests usually come in series. Host names are resolved on a separate
/// thread, so the event loop never blocks.
///
/// Confined to its event loop, except for ``send(_:)``.
package final class HTTPClient: @unchecked Sendable {
    /// Reloads TLS files; each client uses at most one thread.
    private static let fileQueue: BlockingQueue = BlockingQueue(maxThreads: 64)

    package struct Request: Sendable {
        package var method: String
        package var address: HTTPURL
        /// Additional request headers.
        package var headers: [(name: String, value: String)]
        package var body: [UInt8]
        /// The total timeout for sending the request and receiving the response.
        package var timeout: Duration
        /// The maximum size of the response body in bytes.
        package var maxSize: Int
        /// Whether to retry if a reused connection closes before the response starts.
        ///
        /// Set it only for requests that are safe to repeat, since the server may have processed the first attempt.
        /// Any other request gets a separate connection.
        package var isRetryable: Bool
        /// Whether a redirect of a GET or HEAD request is followed, instead of being returned.
        package var followsRedirects: Bool = true
        /// If set, receives the body of a 200 response in chunks; the returned response then has an empty body.
        package var onBodyChunk: (@Sendable ([UInt8]) -> Void)?

        /// Creates a request.
        ///
        /// GET and HEAD are retryable by default.
        package init(
            method: String = "GET",
            _ address: HTTPURL,
            headers: [(name: String, value: String)] = [],
            body: [UInt8] = [],
            timeout: Duration = .seconds(30),
            maxSize: Int = 1 << 20,
            isRetryable: Bool? = nil,
            onBodyChunk: (@Sendable ([UInt8]) -> Void)? = nil
        ) {
            self.method = method
            self.address = address
            self.headers = headers
            self.body = body
            self.timeout = timeout
            self.maxSize = maxSize
            self.isRetryable = isRetryable ?? Self.isSafeMethod(method)
            self.onBodyChunk = onBodyChunk
        }

        /// Whether an HTTP method is safe (read-only).
        fileprivate static func isSafeMethod(_ method: String) -> Bool { method == "GET" || method == "HEAD" }
    }

    package struct Response: Sendable {
        package var status: Int
        /// The response headers, with lowercase names.
        package var headers: [(name: String, value: String)]
        package var body: [UInt8]

        /// The value of the first header with this lowercase name.
        package subscript(name: String) -> String? { self.headers.first { $0.name == name }?.value }
    }

    package struct Failure: Error, Equatable {
        /// A one-line error message.
        package var text: String

        /// The response body exceeds the request's `maxSize`.
        package static let tooLarge = Self(text: "response too large")
        /// The calling task was canceled.
        package static let canceled = Self(text: "request canceled")

        package init(text: String) {
            self.text = text
        }
    }

    /// How long an idle connection stays open.
    private static let idleTimeout = TimeAmount.seconds(10)
    /// The maximum number of idle connections, which is as many requests as any user of this class sends at once.
    ///
    /// With fewer, a burst would close connections only to open new ones, and each would leave a port in TIME-WAIT.
    private static let maxIdleConnections: Int = 256
    /// How long a request waits for changed TLS certificate and key files to load before it proceeds with the old ones.
    private static let tlsFileReloadTimeout = TimeAmount.seconds(1)
    /// The maximum number of redirects per request.
    private static let maxRedirects = 5

    private let eventLoop: any EventLoop
    private let tls: BackendTLS
    private let logger: Logger
    private let reloadTLSFiles: @Sendable () -> FileReloadResult
    private var idleConnections: [(origin: HTTPURL.Origin, connection: HTTPClientConnection)] = []
    private let tlsReloadState = NIOLockedValueBox(FileReloadState())

    /// The result of the last check of the certificate and key files.
    private struct FileReloadState {
        var isInProgress = false
        /// The error from reloading changed TLS files, or nil if they are valid.
        var reloadError: String?
        /// Whether `takeTLSReloadError()` has yet to return the reload error.
        var isErrorUnreported = false
    }

    /// Creates a client; blocks while reading the CA certificates.
    ///
    /// - Parameters:
    ///   - caFile: A PEM file of trusted CAs, or nil for the system trust store.
    ///   - eventLoop: The event loop for all connections.
    /// - Throws: If the file is unreadable or invalid.
    package convenience init(trusting caFile: String? = nil, eventLoop: any EventLoop) throws {
        var settings = Pool.TLS.defaults
        settings.caFile = caFile
        try self.init(settings, eventLoop: eventLoop)
    }

    /// Creates a client with a pool's TLS settings; blocks while reading their files.
    ///
    /// - Throws: If a file is unreadable or invalid.
    package convenience init(_ settings: Pool.TLS, eventLoop: any EventLoop) throws {
        let tls = try BackendTLS(settings)
        self.init(tls, eventLoop: eventLoop) { tls.reloadIfChanged() }
    }

    /// Creates a client with a custom function for reloading changed TLS files.
    init(
        _ tls: BackendTLS,
        eventLoop: any EventLoop,
        logger: Logger = Logger(label: "apus"),
        reloadTLSFiles: @escaping @Sendable () -> FileReloadResult
    ) {
        (self.tls, self.eventLoop, self.logger, self.reloadTLSFiles) = (tls, eventLoop, logger, reloadTLSFiles)
    }

    /// Returns the error from reloading changed certificate or key files, unless it was already returned.
    package func takeTLSReloadError() -> String? {
        self.tlsReloadState.withLockedValue { files in
            defer { files.isErrorUnreported = false }
            return files.isErrorUnreported ? files.reloadError : nil
        }
    }

    /// Sends a request, following redirects for GET and HEAD.
    ///
    /// Changed certificate and key files are reloaded first; invalid ones are ignored. Canceling the task aborts the
    /// request.
    ///
    /// - Returns: The complete response, whatever its status.
    package func send(_ request: Request) async throws(Failure) -> Response {
        await self.reloadChangedTLSFiles(for: request)
        do throws(Failure) {
            return try await self.sendFollowingRedirects(request)
        } catch {
            guard error != .tooLarge, error != .canceled,
                let reason = self.tlsReloadState.withLockedValue({ $0.reloadError })
            else {
                throw error
            }
            throw Failure(text: "\(error.text); reloading the changed TLS files also failed: \(reason)")
        }
    }

    /// Reloads changed TLS certificate and key files on a blocking queue.
    ///
    /// A hung disk delays a request only briefly and blocks at most one thread.
    private func reloadChangedTLSFiles(for request: Request) async {
        let isFree = self.tlsReloadState.withLockedValue { files in
            defer { files.isInProgress = true }
            return !files.isInProgress
        }
        guard isFree else { return }
        let files = self.tlsReloadState
        let done = self.eventLoop.makePromise(of: Void.self)
        let timer = self.eventLoop.scheduleTask(in: Self.tlsFileReloadTimeout) {
            self.logger.warning(
                "stopped waiting for TLS files to reload; using the previous ones; check the disk that holds them",
                metadata: ["server": "\(request.address.origin.host)"]
            )
            done.succeed()
        }
        Self.fileQueue.run(self.reloadTLSFiles) { result in
            files.withLockedValue { files in
                files.isInProgress = false
                switch result {
                case .success(.rejected(let reason)): (files.reloadError, files.isErrorUnreported) = (reason, true)
                case .success(.reloaded): (files.reloadError, files.isErrorUnreported) = (nil, false)
                case .success(.none), .failure: break
                }
            }
            timer.cancel()
            done.succeed()
        }
        try? await done.futureResult.get()
    }

    private func sendFollowingRedirects(_ request: Request) async throws(Failure) -> Response {
        let end = ContinuousClock.now + request.timeout
        var request = request
        for _ in 0...Self.maxRedirects {
            let response = try await self.sendOnce(request)
            guard let next = request.redirected(by: response) else { return response }
            request = next
            request.timeout = max(.zero, end - .now)
        }
        throw Failure(text: "more than \(Self.maxRedirects) redirects")
    }

    private func sendOnce(_ request: Request) async throws(Failure) -> Response {
        guard !Task.isCancelled else { throw .canceled }
        let promise: EventLoopPromise<Response> = self.eventLoop.makePromise()
        let exchange = HTTPClientExchange(request, promise)
        self.eventLoop.execute { self.start(exchange, response: promise.futureResult) }
        do {
            return try await withTaskCancellationHandler {
                try await promise.futureResult.get()
            } onCancel: {
                self.eventLoop.execute { exchange.complete(.failure(Failure.canceled)) }
            }
        } catch {
            throw (error as? Failure) ?? Failure(text: "\(error)")
        }
    }

    private func start(_ exchange: HTTPClientExchange, response: EventLoopFuture<Response>) {
        let request: Request = exchange.request
        let timer = self.eventLoop.scheduleTask(in: TimeAmount(request.timeout)) {
            exchange.complete(.failure(Failure(text: "response timeout")))
        }
        response.whenComplete { _ in timer.cancel() }
        self.idleConnections.removeAll { $0.connection.isClosed }
        if request.isRetryable,
            let index = self.idleConnections.lastIndex(where: { $0.origin == request.address.origin })
        {
            let connection = self.idleConnections.remove(at: index).connection
            // The server may be closing this idle connection; if so, retry the request on a new one.
            connection.send(exchange) { self.openConnection(for: exchange) }
        } else {
            self.openConnection(for: exchange)
        }
    }

    private func openConnection(for exchange: HTTPClientExchange) {
        guard !exchange.isFinished else { return }
        let address = exchange.request.address
        let connection = HTTPClientConnection { [weak self] connection in
            self?.returnToPool(connection, to: address.origin)
        }
        let (tls, endpoint) = (address.isSecure ? self.tls : nil, address.endpoint)
        let bound = NIOLoopBound(connection, eventLoop: self.eventLoop)
        let bootstrap = ClientBootstrap(group: self.eventLoop)
            .connectTimeout(TimeAmount(min(exchange.request.timeout, .seconds(10))))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try DescriptorBudget.requireRoom(for: .background)
                    if let tls { try channel.pipeline.syncOperations.addHandler(tls.makeTLSHandler(for: endpoint)) }
                    try channel.pipeline.syncOperations.addHandler(bound.value)
                }
            }
        let origin = address.origin
        let channel =
            origin.isUnixSocket
            ? bootstrap.connect(unixDomainSocketPath: origin.host)
            : bootstrap.resolver(HostResolver(origin.host, port: origin.port, on: self.eventLoop)).connect(
                host: origin.host,
                port: origin.port
            )
        channel.whenComplete { result in
            switch result {
            case .success: bound.value.send(exchange, retryOnEarlyClose: nil)
            case .failure(let error):
                exchange.complete(.failure(Failure(connecting: error, isUnixSocket: origin.isUnixSocket)))
            }
        }
    }

    private func returnToPool(_ connection: HTTPClientConnection, to origin: HTTPURL.Origin) {
        guard self.idleConnections.count < Self.maxIdleConnections else { return connection.close() }
        self.idleConnections.append((origin, connection))
        connection.close(after: Self.idleTimeout)
    }
}

extension HTTPClient.Request {
    /// The headers kept on a cross-origin redirect.
    ///
    /// Any other could contain a secret.
    private static let headersKeptAcrossOrigins: Set<String> = [
        "accept", "accept-encoding", "if-modified-since", "if-none-match",
    ]

    /// Returns the request for a redirect, or nil if the response is final.
    ///
    /// A redirect from https to http is not followed.
    fileprivate func redirected(by response: HTTPClient.Response) -> Self? {
        guard self.followsRedirects, Self.isSafeMethod(self.method),
            [301, 302, 303, 307, 308].contains(response.status),
            let next = response["location"].flatMap({ self.address.resolving($0) }),
            next.isSecure || !self.address.isSecure
        else { return nil }
        var request = self
        request.address = next
        if next.origin != self.address.origin {
            request.headers.removeAll { !Self.headersKeptAcrossOrigins.contains($0.name.lowercased()) }
        }
        return request
    }
}

extension HTTPClient.Failure {
    /// Describes a connect error.
    ///
    /// For a Unix socket, the system's message is used, since file permissions may be the cause.
    fileprivate init(connecting error: any Error, isUnixSocket: Bool) {
        if isUnixSocket, let error = error as? IOError {
            self.init(text: String(cString: strerror(error.errnoCode)))
            return
        }
        guard let several = error as? NIOConnectionError else {
            self.init(text: ConnectErrorKind(error).rawValue)
            return
        }
        let first = several.connectionErrors.first?.error
        self.init(
            text: first.map { ConnectErrorKind($0).rawValue }
                ?? "cannot resolve \(several.host)"
        )
    }
}
