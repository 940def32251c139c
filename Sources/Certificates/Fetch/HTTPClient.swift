package import ApusConfiguration
import Glibc
import Logging
import NIOConcurrencyHelpers
package import NIOCore
import NIOPosix

/// Sends the node's own requests over HTTP, with the same TLS as for backends.
///
/// Connections are kept for a moment, since one request is mostly followed by another. Host names are looked up on the system's
/// own thread, so no event loop waits for anything.
///
/// Confined to its event loop, but for ``send(_:)``.
package final class HTTPClient: @unchecked Sendable {
    package struct Request: Sendable {
        package var method: String
        package var address: WebAddress
        /// Fields besides those that every request has.
        package var fields: [(name: String, value: String)]
        package var body: [UInt8]
        /// How long the whole exchange may take.
        package var timeout: Duration
        /// Bytes that the answer's body may have.
        package var sizeMax: Int
        /// Whether it may be sent again where a kept connection ends before anything of the answer came: the server may have acted
        /// on it.
        package var mayRepeat: Bool
        /// Gets what comes of the body of an answer with status 200, at once; the answer then ends without it.
        package var piece: (@Sendable ([UInt8]) -> Void)?

        /// A request; GET and HEAD may be repeated unless it says otherwise.
        package init(
            method: String = "GET",
            _ address: WebAddress,
            fields: [(name: String, value: String)] = [],
            body: [UInt8] = [],
            timeout: Duration = .seconds(30),
            sizeMax: Int = 1 << 20,
            mayRepeat: Bool? = nil,
            piece: (@Sendable ([UInt8]) -> Void)? = nil
        ) {
            self.method = method
            self.address = address
            self.fields = fields
            self.body = body
            self.timeout = timeout
            self.sizeMax = sizeMax
            self.mayRepeat = mayRepeat ?? Self.isSafe(method)
            self.piece = piece
        }

        /// Whether a method changes nothing at the server.
        fileprivate static func isSafe(_ method: String) -> Bool { method == "GET" || method == "HEAD" }
    }

    package struct Answer: Sendable {
        package var status: Int
        /// Its fields, their names in lower case.
        package var fields: [(name: String, value: String)]
        package var body: [UInt8]

        /// The first field of a name in lower case.
        package subscript(name: String) -> String? { self.fields.first { $0.name == name }?.value }
    }

    package struct Failure: Error, Equatable {
        /// In words, one line.
        package var text: String

        /// The answer's body is longer than the request allows.
        package static let tooLarge = Self(text: "the answer is too large")

        package init(text: String) {
            self.text = text
        }
    }

    /// How long a connection is kept without a request.
    private static let idleTime = TimeAmount.seconds(10)
    /// Connections kept at a time.
    private static let idleMax = 16
    /// How long a request waits for changed files; those that take longer count for a later one.
    private static let filesTime = TimeAmount.seconds(1)
    /// Redirects that one request follows.
    private static let redirectMax = 5

    private let eventLoop: any EventLoop
    private let tls: BackendTLS
    private let refresh: @Sendable () -> FileChange
    private var idle: [(origin: WebAddress.Origin, connection: FetchConnection)] = []
    private let files = NIOLockedValueBox(FilesLook())

    /// What the last look at the files of certificates and keys has found.
    private struct FilesLook {
        var isUnderWay = false
        /// Why changed files cannot be used; nil while they can.
        var refusal: String?
        /// Whether nobody has asked for the reason yet.
        var isNews = false
    }

    /// A client; blocks, since it reads the authorities' certificates.
    ///
    /// - Parameters:
    ///   - authorities: A PEM file of the authorities whose certificates are trusted; nil for the system's.
    ///   - eventLoop: The event loop that it works on.
    /// - Throws: What is wrong with that file.
    package convenience init(trusting authorities: String? = nil, eventLoop: any EventLoop) throws {
        var settings = Pool.TLS.defaults
        settings.authorities = authorities
        try self.init(settings, eventLoop: eventLoop)
    }

    /// A client for servers of https that are known in the same way as backends; blocks, since it reads the settings' files.
    ///
    /// - Throws: What is wrong with one of them.
    package convenience init(_ settings: Pool.TLS, eventLoop: any EventLoop) throws {
        let tls = try BackendTLS(settings)
        self.init(tls, eventLoop: eventLoop) { tls.refresh() }
    }

    /// A client with another way to read changed files again.
    init(_ tls: BackendTLS, eventLoop: any EventLoop, refresh: @escaping @Sendable () -> FileChange) {
        (self.tls, self.eventLoop, self.refresh) = (tls, eventLoop, refresh)
    }

    /// Why changed files of certificates and keys cannot be used; nil where they can, or where that was returned before.
    package func takeRefusal() -> String? {
        self.files.withLockedValue { files in
            defer { files.isNews = false }
            return files.isNews ? files.refusal : nil
        }
    }

    /// Sends a request, and follows redirects of GET and HEAD.
    ///
    /// Files of certificates and keys that have changed are read again first; those that cannot be used change nothing.
    ///
    /// - Returns: The whole answer, whatever its status is.
    package func send(_ request: Request) async throws(Failure) -> Answer {
        await self.lookAtFiles()
        do throws(Failure) {
            return try await self.follow(request)
        } catch {
            guard error != .tooLarge, let reason = self.files.withLockedValue({ $0.refusal }) else { throw error }
            throw Failure(text: "\(error.text); changed certificates cannot be used: \(reason)")
        }
    }

    /// Reads files that have changed again, on a thread that may block.
    ///
    /// A disk that does not answer holds up no request for long, and one thread at most.
    private func lookAtFiles() async {
        let isFree = self.files.withLockedValue { files in
            defer { files.isUnderWay = true }
            return !files.isUnderWay
        }
        guard isFree else { return }
        let files = self.files
        let goesOn = self.eventLoop.makePromise(of: Void.self)
        let alarm = self.eventLoop.scheduleTask(in: Self.filesTime) { goesOn.succeed() }
        NIOThreadPool.singleton.runIfActive(eventLoop: self.eventLoop, self.refresh).whenComplete { result in
            files.withLockedValue { files in
                files.isUnderWay = false
                switch result {
                case .success(.refused(let reason)): (files.refusal, files.isNews) = (reason, true)
                case .success(.taken): (files.refusal, files.isNews) = (nil, false)
                case .success(.none), .failure: break
                }
            }
            alarm.cancel()
            goesOn.succeed()
        }
        try? await goesOn.futureResult.get()
    }

    private func follow(_ request: Request) async throws(Failure) -> Answer {
        let end = ContinuousClock.now + request.timeout
        var request = request
        for _ in 0...Self.redirectMax {
            let answer = try await self.ask(request)
            guard let next = request.redirected(by: answer) else { return answer }
            request = next
            request.timeout = max(.zero, end - .now)
        }
        throw Failure(text: "more than \(Self.redirectMax) redirects")
    }

    private func ask(_ request: Request) async throws(Failure) -> Answer {
        do {
            return try await self.eventLoop.flatSubmit { self.begin(request) }.get()
        } catch {
            throw (error as? Failure) ?? Failure(text: "\(error)")
        }
    }

    private func begin(_ request: Request) -> EventLoopFuture<Answer> {
        let promise = self.eventLoop.makePromise(of: Answer.self)
        let exchange = FetchExchange(request, promise)
        let alarm = self.eventLoop.scheduleTask(in: TimeAmount(request.timeout)) {
            exchange.end(.failure(Failure(text: "no answer in time")))
        }
        promise.futureResult.whenComplete { _ in alarm.cancel() }
        if request.mayRepeat, let index = self.idle.lastIndex(where: { $0.origin == request.address.origin }) {
            let connection = self.idle.remove(at: index).connection
            // The connection may end at this very moment: then the request is sent over a new one.
            connection.ask(exchange) { self.open(for: exchange) }
        } else {
            self.open(for: exchange)
        }
        return promise.futureResult
    }

    private func open(for exchange: FetchExchange) {
        guard !exchange.isOver else { return }
        let address = exchange.request.address
        let connection = FetchConnection { [weak self] connection in self?.keep(connection, to: address.origin) }
        let (tls, endpoint) = (address.isSecure ? self.tls : nil, address.endpoint)
        let bound = NIOLoopBound(connection, eventLoop: self.eventLoop)
        let bootstrap = ClientBootstrap(group: self.eventLoop)
            .connectTimeout(TimeAmount(min(exchange.request.timeout, .seconds(10))))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    if let tls { try channel.pipeline.syncOperations.addHandler(tls.handler(for: endpoint)) }
                    try channel.pipeline.syncOperations.addHandler(bound.value)
                }
            }
        let origin = address.origin
        let channel =
            origin.isSocket
            ? bootstrap.connect(unixDomainSocketPath: origin.host)
            : bootstrap.connect(host: origin.host, port: origin.port)
        channel.whenComplete { result in
            switch result {
            case .success: bound.value.ask(exchange, orElse: nil)
            case .failure(let error): exchange.end(.failure(Failure(connecting: error, isSocket: origin.isSocket)))
            }
        }
    }

    private func keep(_ connection: FetchConnection, to origin: WebAddress.Origin) {
        guard self.idle.count < Self.idleMax else { return connection.close() }
        self.idle.append((origin, connection))
        self.eventLoop.assumeIsolated().scheduleTask(in: Self.idleTime) {
            guard let index = self.idle.firstIndex(where: { $0.connection === connection }) else { return }
            self.idle.remove(at: index).connection.close()
        }
    }
}

extension HTTPClient.Request {
    /// Fields that are sent to another origin after a redirect; any other may be a secret.
    private static let openFields: Set<String> = [
        "accept", "accept-encoding", "if-modified-since", "if-none-match",
    ]

    /// The request that an answer leads to; nil where the answer counts.
    ///
    /// A redirect from https to http is not followed.
    fileprivate func redirected(by answer: HTTPClient.Answer) -> Self? {
        guard Self.isSafe(self.method), [301, 302, 303, 307, 308].contains(answer.status),
            let next = answer["location"].flatMap({ self.address.resolving($0) }),
            next.isSecure || !self.address.isSecure
        else { return nil }
        var request = self
        request.address = next
        if next.origin != self.address.origin {
            request.fields.removeAll { !Self.openFields.contains($0.name.lowercased()) }
        }
        return request
    }
}

extension HTTPClient.Failure {
    /// Why no connection came about.
    ///
    /// `isSocket`: Whether it was to be one to a Unix socket, whose file has rights.
    fileprivate init(connecting error: any Error, isSocket: Bool) {
        if isSocket, let error = error as? IOError {
            self.init(text: String(cString: strerror(error.errnoCode)))
            return
        }
        guard let several = error as? NIOConnectionError else {
            self.init(text: ConnectFault(error).rawValue)
            return
        }
        let first = several.connectionErrors.first?.error
        self.init(
            text: first.map { ConnectFault($0).rawValue }
                ?? "\(several.host) has no address that this host's resolver knows"
        )
    }
}
