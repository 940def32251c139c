import ApusConfiguration
import NIOCore
import NIOPosix
import NIOSSL
import TestTraits
import Testing

@testable import Harness

/// A client that half-closes after its last request still gets the response.
///
/// No system tool does that, so the client uses NIOSSL.
@Suite("Half-closed connections over TLS", .sockets)
struct TLSHalfCloseTests {
    /// Sends a request, half-closes with or without close_notify, and reads the response.
    private func exchange(_ request: String, with port: Int, orderly: Bool) async throws -> String {
        var configuration = TLSConfiguration.makeClientConfiguration()
        configuration.certificateVerification = .none
        let context = try NIOSSLContext(configuration: configuration)
        let collector = Collector()
        let channel = try await ClientBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .channelOption(.allowRemoteHalfClosure, value: true)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    let handler = try NIOSSLClientHandler(context: context, serverHostname: nil)
                    try channel.pipeline.syncOperations.addHandler(handler)
                    try channel.pipeline.syncOperations.addHandler(collector)
                }
            }
            .connect(host: "127.0.0.1", port: port).get()
        try await channel.writeAndFlush(ByteBuffer(string: request))
        if orderly {
            try? await channel.close(mode: .output).get()
        } else {
            // Bypass the TLS handler to half-close the socket without close_notify.
            try await channel.eventLoop.submit {
                let context = try channel.pipeline.syncOperations.context(handlerType: NIOSSLClientHandler.self)
                context.close(mode: .output, promise: nil)
            }.get()
        }
        try await channel.closeFuture.get()
        return collector.text.now
    }

    @Test(
        "the whole response arrives with or without the client's close_notify",
        arguments: [true, false],
        ["http", "tcp"]
    )
    func responseAfterHalfClose(orderly: Bool, by protocol: String) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let latch = ThreadLatch()
        let body = String(repeating: "x", count: 1 << 20)
        let backend = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok(body))
            }
        }
        try await serve(backend, listener: "protocol: \(`protocol`)\ntls: {certificates: [\(issued.yaml)]}") { node in
            let port = node.port
            async let response = exchange(Request.with("POST", body: "question"), with: port, orderly: orderly)
            try backend.record.wait("the request") { $0.requests.count == 1 }
            latch.open()
            let text = try await response
            #expect(text.hasPrefix("HTTP/1.1 200 OK\r\n") && text.hasSuffix(body))
        }
    }

    @Test("a half-close works in a tunnel too", arguments: [true, false])
    func tunnelled(orderly: Bool) async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let issued = try testCA.issue("a", "DNS:a.example")
        let backend = try Backend { connection in
            guard let request = try connection.request() else { return }
            try connection.send(WebSocket.response(to: request))
            try connection.send(connection.stream.readToEnd() + Array(repeating: 120, count: 1 << 20))
        }
        try await serve(backend, listener: "tls: {certificates: [\(issued.yaml)]}") { node in
            let text = try await exchange(WebSocket.request() + "question", with: node.port, orderly: orderly)
            #expect(text.hasPrefix("HTTP/1.1 101 "))
            #expect(text.hasSuffix("question" + String(repeating: "x", count: 1 << 20)))
        }
    }
}

/// Gathers what a channel receives, and closes it when the other side has ended.
private final class Collector: ChannelInboundHandler, Sendable {
    typealias InboundIn = ByteBuffer

    let text = Monitor("")

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        let bytes = self.unwrapInboundIn(data)
        self.text.update { $0 += String(buffer: bytes) }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case ChannelEvent.inputClosed? = event as? ChannelEvent { context.close(promise: nil) }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {}
}
