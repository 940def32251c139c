import ApusConfiguration
import Base
import Glibc
import NIOCore
import NIOTLS
import TestTraits
import Testing

@testable import EventLoops

/// The timing of TCP ACKs.
@Suite(.sockets, .timeLimit(.minutes(3))) struct AcknowledgementTests {
    private static func acknowledgesAtOnce(_ socket: CInt) -> Bool {
        var (value, length) = (CInt(0), socklen_t(MemoryLayout<CInt>.size))
        return getsockopt(socket, CInt(IPPROTO_TCP), TCP_QUICKACK, &value, &length) == 0 && value == 1
    }

    @Test func the_end_of_a_tls_handshake_is_acknowledged_at_once() async throws {
        let loop = try EpollEventLoop.start()
        let isQuick = try await loop.submit {
            let descriptor = socket(AF_INET, CInt(SOCK_STREAM.rawValue) | CInt(SOCK_CLOEXEC.rawValue), 0)
            StreamSocket.setDelayedACKs(on: descriptor, true)
            var isQuick = [Self.acknowledgesAtOnce(descriptor)]
            SocketConnection(descriptor, of: nil, on: loop).serve { channel in
                _ = try Connection.attach(to: channel.pipeline.syncOperations, tls: nil, on: loop)
                channel.pipeline.fireUserInboundEventTriggered(TLSUserEvent.handshakeCompleted(negotiatedProtocol: nil))
                isQuick.append(Self.acknowledgesAtOnce(descriptor))
            }
            return isQuick
        }.get()
        #expect(isQuick == [false, true])
        try await loop.shutdownGracefully()
    }

    @Test func the_first_bytes_of_a_backend_are_acknowledged_at_once() async throws {
        let listener = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        defer { listener.close() }
        let (loop, recorder) = (try EpollEventLoop.start(), ConnectionRecorder())
        try await loop.submit {
            recorder.connection = SocketConnection(to: listener.localAddress, on: loop)
            recorder.connection?.delegate = recorder
        }.get()
        var events = recorder.events.makeAsyncIterator()
        #expect(await events.next() == .connected)
        var waiting = pollfd(fd: listener.descriptor, events: Int16(POLLIN), revents: 0)
        try #require(poll(&waiting, 1, 60_000) == 1)
        let peer = try #require(try StreamSocket.accept(from: listener.descriptor)).socket
        defer { close(peer) }
        // As the kernel does when bytes are sent soon after the handshake.
        try await loop.submit {
            StreamSocket.setDelayedACKs(on: recorder.connection?.socket ?? -1, true)
            recorder.connection?.read()
        }.get()
        try #require(send(peer, "head", 4, 0) == 4)
        #expect(await events.next() == .received("head"))
        #expect(try await loop.submit { Self.acknowledgesAtOnce(recorder.connection?.socket ?? -1) }.get())
        try await loop.shutdownGracefully()
    }

    /// The packets that a socket has sent: `tcpi_segs_out`, which Glibc's `tcp_info` lacks.
    private static func packets(of socket: CInt) -> UInt32 {
        var info = [UInt32](repeating: 0, count: 35)
        var length = socklen_t(4 * info.count)
        #expect(getsockopt(socket, CInt(IPPROTO_TCP), TCP_INFO, &info, &length) == 0)
        return info[34]
    }

    /// A backend that closes its listening socket resets the connections whose handshake is incomplete.
    @Test func the_tcp_handshake_completes_without_waiting_for_data() throws {
        let listener = try ListeningSocket.open(.ip("127.0.0.1", port: 0))
        defer { listener.close() }
        let socket = try StreamSocket.connect(to: listener.localAddress)
        defer { close(socket) }
        var connecting = pollfd(fd: socket, events: Int16(POLLOUT), revents: 0)
        try #require(poll(&connecting, 1, 60_000) == 1)
        // The SYN and the final ACK.
        #expect(Self.packets(of: socket) == 2)
    }
}
