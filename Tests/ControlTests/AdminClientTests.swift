import ApusConfiguration
import Base
import NIOCore
import NIOPosix
import TestSupport
import TestTraits
import Testing

@testable import Control

@Suite("Admin API client", .sockets)
struct AdminClientTests {
    @Test("a missing socket is reported as unreachable")
    func unreachable() async throws {
        try await ServerHarness.withSocketPath { path in
            let error = await failure(of: .unix(path))
            #expect(error == .unreachable(address: "unix:\(path)", reason: "No such file or directory"))
            #expect(error?.description == "cannot reach a node at unix:\(path): No such file or directory")
        }
    }

    @Test("a refused connection is reported as unreachable")
    func refusedConnection() async throws {
        let port = try RefusingPort()
        defer { withExtendedLifetime(port) {} }
        let endpoint = Endpoint.ip("127.0.0.1", port: port.number)
        #expect(await failure(of: endpoint) == .unreachable(address: endpoint.text, reason: "Connection refused"))
    }

    @Test("an overlong socket path is reported as unreachable")
    func longPath() async throws {
        let endpoint = Endpoint.unix("/" + String(repeating: "a", count: 108))
        let error = await failure(of: endpoint)
        #expect(error == .unreachable(address: endpoint.text, reason: "the path is too long for a socket"))
    }

    @Test("a rejected request carries the node's error message")
    func refused() async throws {
        let error = try await ServerHarness.with(ServerHarness.health()) { await failure(of: $0) }
        #expect(error == .rejected(status: 404, message: "no such path: /v1/status"))
    }

    @Test(
        "an invalid response is distinguished from an unreachable node",
        arguments: [
            ("", "the response is truncated"), ("HTTP/1.1 200 OK\r\nContent-Le", "the response is truncated"),
            ("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\n{}", "the response is truncated"),
            ("SSH-2.0-OpenSSH\r\n", "not HTTP/1.1 with a Content-Length"),
            ("HTTP/1.1 200 OK\r\n\r\n{}", "not HTTP/1.1 with a Content-Length"),
            ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", "unexpected JSON structure"),
            ("HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc", "unexpected JSON structure"),
        ]
    )
    func invalidResponse(bytes: String, reason: String) async throws {
        let (endpoint, error) = try await failure(ofServerSending: bytes)
        #expect(error == .invalidResponse(address: endpoint.text, reason: reason))
    }

    @Test("an error from another HTTP server points to --admin")
    func otherServer() async throws {
        let (_, error) = try await failure(ofServerSending: "HTTP/1.1 502 Bad Gateway\r\nContent-Length: 0\r\n\r\n")
        #expect(error?.description.contains("check that --admin") == true)
    }

    private func failure(ofServerSending bytes: String) async throws -> (Endpoint, AdminClientError?) {
        let server = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(FixedResponseHandler(bytes))
                }
            }
            .bind(host: "127.0.0.1", port: 0)
            .get()
        let endpoint = Endpoint.ip("127.0.0.1", port: server.localAddress?.port ?? 0)
        let error = await failure(of: endpoint)
        try await server.close()
        return (endpoint, error)
    }

    private func failure(of endpoint: Endpoint) async -> AdminClientError? {
        do {
            _ = try await ServerHarness.blocking { try AdminClient(of: endpoint).status() }
            return nil
        } catch {
            return error as? AdminClientError
        }
    }
}

/// Responds to the first read with fixed bytes, then closes.
private final class FixedResponseHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let response: String

    init(_ response: String) {
        self.response = response
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let channel = context.channel
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(string: response))).whenComplete { _ in
            channel.close(promise: nil)
        }
    }
}
