import ApusConfiguration
import Base
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import TestSupport

/// A keep-alive HTTP/1.1 server that responds with its name.
///
/// Responses to `/held` wait for ``release()``.
final class NamedServer: Sendable {
    let name: String
    private let channel: any Channel
    fileprivate let state = NIOLockedValueBox(State())

    fileprivate struct State {
        /// The number of accepted connections.
        var accepted = 0
        /// The number of closed connections.
        var ended = 0
        /// The requested paths.
        var paths: [String] = []
        /// The delayed responses.
        var held: [@Sendable () -> Void] = []
        var isHolding = true
        var waiters: [(isMet: @Sendable (State) -> Bool, promise: EventLoopPromise<Void>)] = []
    }

    init(_ name: String, host: String = "127.0.0.1", port: Int = 0) async throws {
        self.name = name
        let state = self.state
        self.channel = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(NamedServerHandler(name, state))
                }
            }
            .bind(host: host, port: port).get()
    }

    deinit { self.channel.close(promise: nil) }

    var port: Int { self.channel.localAddress?.port ?? 0 }
    var accepted: Int { self.state.withLockedValue { $0.accepted } }

    /// Returns the number of requests for a path.
    func count(_ path: String) -> Int { self.state.withLockedValue { $0.paths.count { $0 == path } } }

    /// Sends the delayed responses, and stops delaying.
    func release() {
        let held = self.state.withLockedValue { state in
            state.isHolding = false
            defer { state.held = [] }
            return state.held
        }
        for response in held { response() }
    }

    /// Waits until a path has been requested `count` times.
    func waitForRequests(_ path: String, _ count: Int = 1) async throws {
        try await self.until { $0.paths.count { $0 == path } >= count }
    }

    /// Waits until this many connections have ended.
    func waitForClosedConnections(_ count: Int) async throws { try await self.until { $0.ended >= count } }

    private func until(_ isMet: @escaping @Sendable (State) -> Bool) async throws {
        let promise = self.channel.eventLoop.makePromise(of: Void.self)
        let isMetNow = self.state.withLockedValue { state in
            if isMet(state) { return true }
            state.waiters.append((isMet, promise))
            return false
        }
        if isMetNow { promise.succeed() }
        try await promise.futureResult.get()
    }

    /// A backend of this server, by its address or under a name.
    func backend(_ name: String? = nil, entry: String? = nil) -> Pool.Backend {
        var backend = Sample.backend(name ?? "127.0.0.1:\(self.port)", .ip("127.0.0.1", port: self.port))
        backend.parentEntryName = entry
        return backend
    }
}

/// Responds to the requests on one connection.
private final class NamedServerHandler: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let name: String
    private let state: NIOLockedValueBox<NamedServer.State>
    private var text = ""

    init(_ name: String, _ state: NIOLockedValueBox<NamedServer.State>) {
        self.name = name
        self.state = state
    }

    func channelActive(context: ChannelHandlerContext) { self.change { $0.accepted += 1 } }

    func channelInactive(context: ChannelHandlerContext) { self.change { $0.ended += 1 } }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        self.text += String(buffer: self.unwrapInboundIn(data))
        while let end = self.text.range(of: "\r\n\r\n") {
            let path = String(self.text.split(separator: " ").dropFirst().first ?? "")
            self.text.removeSubrange(..<end.upperBound)
            let (name, channel) = (self.name, context.channel)
            let response: @Sendable () -> Void = {
                let head = "HTTP/1.1 200 OK\r\nContent-Length: \(name.utf8.count)\r\n\r\n"
                channel.writeAndFlush(ByteBuffer(string: head + name), promise: nil)
            }
            let isHeld = self.state.withLockedValue { state in
                guard path.hasPrefix("/held"), state.isHolding else { return false }
                state.held.append(response)
                return true
            }
            self.change { $0.paths.append(path) }
            if !isHeld { response() }
        }
    }

    private func change(_ change: (inout NamedServer.State) -> Void) {
        let met = self.state.withLockedValue { state in
            change(&state)
            let now = state
            state.waiters.removeAll { $0.isMet(now) }
            return now.waiters.filter { $0.isMet(now) }.map(\.promise)
        }
        for promise in met { promise.succeed() }
    }
}

extension String {
    fileprivate func range(of text: String) -> Range<String.Index>? { self.firstRange(of: text) }
}

/// A keep-alive HTTP/1.1 client.
final class TextClient: Sendable {
    private let channel: any Channel
    private let responses: ResponseSplitter

    init(to endpoint: Endpoint) async throws {
        guard case .ip(let host, let port) = endpoint else { throw ChannelError.unknownLocalAddress }
        let responses = ResponseSplitter()
        self.responses = responses
        self.channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(responses) }
            }
            .connect(host: host, port: port).get()
    }

    deinit { self.channel.close(promise: nil) }

    /// Sends a request and returns a future for the whole response.
    func send(_ path: String, headers: String = "") -> EventLoopFuture<String> {
        let promise = self.channel.eventLoop.makePromise(of: String.self)
        self.responses.await(promise)
        let request = "GET \(path) HTTP/1.1\r\nHost: a.test\r\n\(headers)\r\n"
        self.channel.writeAndFlush(ByteBuffer(string: request)).cascadeFailure(to: promise)
        return promise.futureResult
    }

    /// Returns the whole response to a request.
    func response(_ path: String = "/", headers: String = "") async throws -> String {
        try await self.send(path, headers: headers).get()
    }

    /// Returns the response body for a GET request.
    func get(_ path: String = "/") async throws -> String {
        let response = try await self.response(path)
        return String(response[(response.range(of: "\r\n\r\n")?.upperBound ?? response.startIndex)...])
    }
}

/// Splits a server's bytes into responses.
private final class ResponseSplitter: ChannelInboundHandler, @unchecked Sendable {
    typealias InboundIn = ByteBuffer

    private let awaited = NIOLockedValueBox<[EventLoopPromise<String>]>([])
    private var text = ""

    func await(_ promise: EventLoopPromise<String>) { self.awaited.withLockedValue { $0.append(promise) } }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        self.text += String(buffer: self.unwrapInboundIn(data))
        while let end = self.text.range(of: "\r\n\r\n") {
            let lines = self.text[..<end.lowerBound].split(separator: "\r\n")
            let length = lines.first { $0.lowercased().hasPrefix("content-length: ") }
                .flatMap { Int($0.dropFirst("content-length: ".count)) }
            let body = self.text[end.upperBound...]
            guard body.utf8.count >= length ?? 0 else { return }
            let whole = self.text.utf8.count - body.utf8.count + (length ?? 0)
            let response = String(decoding: self.text.utf8.prefix(whole), as: UTF8.self)
            self.text = String(decoding: self.text.utf8.dropFirst(whole), as: UTF8.self)
            self.awaited.withLockedValue { $0.isEmpty ? nil : $0.removeFirst() }?.succeed(response)
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        for promise in self.awaited.withLockedValue({ $0 }) { promise.fail(ChannelError.eof) }
        self.awaited.withLockedValue { $0 = [] }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }
}
