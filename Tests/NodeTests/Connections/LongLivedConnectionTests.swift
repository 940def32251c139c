import Backends
import Base
import Logging
import NIOPosix
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Harness
@testable import Proxy

/// The connections that a stopping node closes before its deadline, which these tests never enforce.
@Suite(.sockets) struct LongLivedConnectionTests {
    private struct Scene {
        let server: ProxyServer

        func client(_ listener: String, receiveBuffer: Int? = nil) throws -> Client {
            let address = try #require(self.server.listenerAddresses.first { $0.name == listener }?.address)
            return try Client(address, receiveBuffer: receiveBuffer)
        }

        /// Opens a TCP stream on which the backend has spoken last.
        func session(receiveBuffer: Int? = nil) throws -> Client {
            let client = try self.client("lines", receiveBuffer: receiveBuffer)
            #expect(try client.line() == "hello")
            return client
        }

        func closeLongLived() async { await self.server.closeLongLivedConnections(before: .now + .milliseconds(900)) }
    }

    private static let download = [UInt8](repeating: 0x61, count: 16_384)
    /// Opens to let the backends finish what they hold.
    private let latch = ThreadLatch()
    /// The lines and request targets that the backends have received.
    private let received = Monitor<Set<String>>([])

    private func lineBackend() throws -> Backend {
        try Backend { [latch, received] connection in
            try connection.send("hello\r\n")
            while let line = try connection.stream.readLine() {
                if line == "download" { try connection.send(Self.download) }
                received.update { _ = $0.insert(line) }
                if line == "held" { try latch.wait() }
                try connection.send("\(line)\r\n")
            }
            received.update { _ = $0.insert("EOF") }
            try latch.wait()
            try connection.send("bye\r\n")
        }
    }

    private func webBackend() throws -> Backend {
        try Backend { [latch, received] connection in
            guard let request = try connection.request() else { return }
            received.update { _ = $0.insert(request.target) }
            guard request.target != "/held" else {
                try latch.wait()
                return try connection.send(RawResponse.ok())
            }
            try connection.send(WebSocket.response(to: request))
            if request.target == "/partial" {
                try connection.send([0x81, 2, 0x61])
                try latch.wait()
                try connection.send([0x62])
            }
            try connection.echo()
        }
    }

    private func run(_ body: (Scene) async throws -> Void) async throws {
        let (lines, web) = (try self.lineBackend(), try self.webBackend())
        defer { for backend in [lines, web] { backend.stop() } }
        let yaml = """
            listeners:
              lines: {address: "127.0.0.1:0", protocol: tcp, pool: lines}
              web: {address: "127.0.0.1:0", pool: web}
            pools:
              lines: {backends: ["\(lines.address)"]}
              web: {backends: ["\(web.address)"]}
            """
        let server = try ProxyServer(
            configuration: try Configuration.load(yaml: yaml, file: "") { _ in nil },
            nodeName: "lb-1",
            workerFactory: .dedicatedThreads(count: 2),
            controlLoop: MultiThreadedEventLoopGroup.singleton.next(),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            seed: 1
        )
        try await server.bindListeners()
        await server.start()
        try await server.beginAccepting()
        do { try await body(Scene(server: server)) } catch { Issue.record(error) }
        self.latch.open()
        await server.shutdown()
    }

    @Test func idle_streams_and_websockets_are_closed() async throws {
        try await self.run { scene in
            let sessions = try (0..<5).map { _ in try scene.session() }
            let sockets = try (0..<5).map { _ in try scene.client("web").webSocket() }
            await scene.server.stopAccepting()
            await scene.closeLongLived()
            try #require(await scene.server.inFlightCount() < 10)
            for session in sessions { #expect(try session.isReset()) }
            for socket in sockets { #expect(try socket.next().payload == [0x03, 0xE9]) }
        }
    }

    @Test(arguments: ["lines", "web"]) func a_backend_loses_only_its_own_connections(pool: String) async throws {
        try await self.run { scene in
            let (session, socket) = (try scene.session(), try scene.client("web").webSocket())
            let supervisors = scene.server.state.withLockedValue { $0.supervisors }
            let drained = try #require(supervisors.first { $0.sharedPool.settings.name == pool })
            for kind in LongLivedKind.allCases {
                let backend = drained.sharedPool.backendList.backends[0]
                await LongLivedConnectionCloser(workers: scene.server.workers, kind: kind, backend: backend)
                    .close(over: GradualClose(deadline: .milliseconds(300), drainTime: .milliseconds(300)))
            }
            if pool == "web" {
                #expect(try socket.next().payload == [0x03, 0xE9])
                #expect(try session.exchangeLine("a") == "a")
            } else {
                #expect(try session.isReset())
                #expect(try socket.exchange("a") == .text("a"))
            }
        }
    }

    @Test func streams_that_transfer_or_await_a_reply_stay_open() async throws {
        try await self.run { scene in
            let (waiting, finished, talking) = (try scene.session(), try scene.session(), try scene.session())
            let slow = try scene.session(receiveBuffer: 1_024)
            try waiting.send("held\r\n")
            finished.finish()
            try slow.send("download\r\n")
            try self.received.wait { $0.isSuperset(of: ["held", "EOF", "download"]) }
            await scene.server.stopAccepting()
            #expect(try talking.exchangeLine("a") == "a")
            await scene.closeLongLived()
            self.latch.open()
            #expect(try waiting.line() == "held")
            #expect(try finished.line() == "bye")
            #expect(try talking.exchangeLine("b") == "b")
            #expect(try slow.stream.read(Self.download.count) == Self.download)
        }
    }

    @Test func requests_and_unfinished_frames_stay_open() async throws {
        try await self.run { scene in
            let request = try scene.client("web")
            try request.send(Request.get("/held"))
            let socket = try scene.client("web").webSocket("/partial")
            #expect(try socket.stream.read(3) == [0x81, 2, 0x61])
            try self.received.wait { $0.contains("/held") }
            await scene.server.stopAccepting()
            await scene.closeLongLived()
            self.latch.open()
            #expect(try request.response().status == 200)
            #expect(try socket.stream.read(1) == [0x62])
        }
    }

    @Test func only_the_clients_of_a_lost_address_are_dropped() async throws {
        try await self.run { scene in
            let session = try scene.session()
            #expect(await scene.server.dropClients(connectedTo: [IPAddress(v4: 0x7F00_0002)]) == 0)
            #expect(try session.exchangeLine("a") == "a")
            // The backend connection has this local address too.
            try #require(await scene.server.dropClients(connectedTo: [IPAddress(v4: 0x7F00_0001)]) == 1)
            #expect(try session.isReset())
        }
    }
}
