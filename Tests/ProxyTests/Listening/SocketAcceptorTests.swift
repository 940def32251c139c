import ApusConfiguration
import Balancing
import Base
import Glibc
import Logging
import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import TestSupport
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

@Suite("Closing a listening socket", .sockets, .timeLimit(.minutes(3)))
struct SocketAcceptorTests {
    /// Whether a client gets a connection within two seconds.
    private static func connects(to address: SocketAddress) -> Bool {
        let client = socket(CInt(address.protocol.rawValue), CInt(SOCK_STREAM.rawValue), 0)
        defer { close(client) }
        var patience = timeval(tv_sec: 2, tv_usec: 0)
        setsockopt(client, SOL_SOCKET, SO_SNDTIMEO, &patience, socklen_t(MemoryLayout<timeval>.size))
        return address.withSockAddr { connect(client, $0, socklen_t($1)) } == 0
    }

    @Test(
        "every connected client is served, even while new ones keep connecting",
        arguments: ["127.0.0.1", "::1", "unix"]
    )
    func crowd(host: String) async throws {
        let directory = try TemporaryDirectory()
        // The clients keep connecting after the socket has closed.
        let reservation = try RefusingPort(host: host == "unix" ? "127.0.0.1" : host)
        defer { withExtendedLifetime(reservation) {} }
        let socket = try ListeningSocket.open(
            host == "unix" ? .unix("\(directory.path)/socket") : .ip(host, port: reservation.number)
        )
        var random = FastRandomGenerator(seed: 1)
        let workers = try Worker.startWorkers(
            count: 1,
            log: nil,
            errorResponses: ErrorResponseWriter(nodeName: "lb-1"),
            random: &random
        )
        let (worker, listener) = (workers[0], try Sample.listener())
        let dispatcher = ConnectionDispatcher(worker: worker, listener: listener)
        try await worker.eventLoop.submit { worker.add(listener) }.get()
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        let acceptor = try await SocketAcceptor.start(
            socket,
            onLoopOf: dispatcher,
            dispatchers: [dispatcher],
            errorLogger: AcceptErrorLogger(listenerName: "web", logger: logger)
        )
        let connected = NIOLockedValueBox(0)
        let clients = NIOThreadPool(numberOfThreads: 4)
        clients.start()
        let crowd = (0..<4).map { _ in
            clients.runIfActive(eventLoop: worker.eventLoop) {
                while Self.connects(to: socket.localAddress) { connected.withLockedValue { $0 += 1 } }
            }
        }
        while connected.withLockedValue({ $0 }) < 200 { await Task.yield() }
        await acceptor.close { _ = try? await worker.eventLoop.submit {}.get() }
        for client in crowd { try await client.get() }
        let accepted = try await worker.eventLoop.submit { Int(listener.metrics.acceptedConnections) }.get()
        #expect(accepted == connected.withLockedValue { $0 })
        try await clients.shutdownGracefully()
        try await worker.eventLoop.submit { worker.stop() }.get()
        try await worker.epollLoop.shutdownGracefully()
    }
}
