import Glibc
import NIOCore
import NIOSSL
import TestTraits
import Testing

@testable import EventLoops

/// Fails if a version of swift-nio-ssl keeps live data in the pages that ``TLSBufferReclaimer`` releases.
@Suite(.sockets, .timeLimit(.minutes(3))) struct TLSReclaimIntegrityTests {
    /// One end of a TLS connection, which keeps the buffers that it receives without copying them.
    private final class Peer: ConnectionDelegate, @unchecked Sendable {
        private let connection: NIOChannelConnectionAdapter
        private var channel: SocketChannel?
        private var buffers: [ByteBuffer] = []
        private var expected: (count: Int, promise: EventLoopPromise<Void>)?

        init(_ socket: CInt, _ handler: NIOSSLHandler, on loop: EpollEventLoop) throws {
            self.connection = NIOChannelConnectionAdapter(tls: TLSConnectionState(handler), on: loop)
            self.connection.delegate = self
            SocketChannel.wrapAccepted(SocketConnection(socket, of: nil, on: loop)) { channel in
                self.channel = channel as? SocketChannel
                try channel.pipeline.syncOperations.addHandlers([handler, self.connection])
            }
            self.connection.read()
        }

        func send(_ bytes: [UInt8], to other: Peer, promise: EventLoopPromise<Void>) {
            other.expected = (bytes.count, promise)
            self.connection.send(ByteBuffer(bytes: bytes))
        }

        func reclaim() throws {
            let reclaimer = try #require(self.channel?.tlsBufferReclaimer)
            // The first check only notes that the connection was used.
            for _ in 0..<2 { reclaimer.releasePagesIfIdle() }
        }

        func takeBytes() -> [UInt8] {
            defer { self.buffers = [] }
            return self.buffers.flatMap { Array(buffer: $0) }
        }

        func close() { self.connection.reset() }

        func received(_ bytes: ByteBuffer) {
            self.buffers.append(bytes)
            self.expected?.count -= bytes.readableBytes
            if self.expected?.count == 0 { self.expected.take()?.promise.succeed() }
        }

        func readCompleted() { self.connection.read() }
        func inputEnded() { self.connectionEnded(nil) }
        func becameWritable() {}
        func connectionEnded(_ error: (any Error)?) { self.expected.take()?.promise.fail(error ?? ChannelError.eof) }
    }

    /// Connects two peers with a pre-shared key, so that they need no certificate.
    private static func connect(on loop: EpollEventLoop) throws -> (Peer, Peer) {
        var sockets: [CInt] = [-1, -1]
        let type = CInt(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue)
        try #require(socketpair(AF_UNIX, type, 0, &sockets) == 0)
        var settings = TLSConfiguration.makePreSharedKeyConfiguration()
        settings.maximumTLSVersion = .tlsv12
        settings.pskClientProvider = { _ in .init(key: NIOSSLSecureBytes("key".utf8), identity: "client") }
        settings.pskServerProvider = { _ in .init(key: NIOSSLSecureBytes("key".utf8)) }
        let context = try NIOSSLContext(configuration: settings)
        let server = try Peer(sockets[0], NIOSSLServerHandler(context: context), on: loop)
        return (try Peer(sockets[1], NIOSSLClientHandler(context: context, serverHostname: nil), on: loop), server)
    }

    @Test func data_stays_intact_after_reclaiming() async throws {
        let loop = try EpollEventLoop.start()
        let (client, server) = try await loop.submit { try Self.connect(on: loop) }.get()
        // The largest message exceeds the socket's buffer, so that output is queued at the first reclaim.
        for size in [1, 70_001, 100, 16_384, 1 << 20, 5_000, 32_768, 1] {
            // No byte is zero, as those of a released page are.
            let message = (0..<size).map { UInt8(1 + ($0 + size) % 251) }
            for (sender, receiver) in [(client, server), (server, client)] {
                let arrival = loop.makePromise(of: Void.self)
                try await loop.submit {
                    sender.send(message, to: receiver, promise: arrival)
                    if size > 1 { try sender.reclaim() }
                }.get()
                try await arrival.futureResult.get()
                let isIntact = try await loop.submit {
                    try sender.reclaim()
                    try receiver.reclaim()
                    return receiver.takeBytes() == message
                }.get()
                #expect(isIntact, "\(size) bytes")
            }
        }
        try await loop.submit { for peer in [client, server] { peer.close() } }.get()
        try await loop.shutdownGracefully()
    }
}
