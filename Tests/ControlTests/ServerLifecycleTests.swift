import ApusConfiguration
import Base
import Glibc
import Logging
import ServiceLifecycle
import TestTraits
import Testing

@testable import Control

@Suite("Control server lifecycle", .sockets, .timeLimit(.minutes(3)))
struct ServerLifecycleTests {
    @Test("the bound address has the port that the kernel chose", arguments: ["127.0.0.1", "::1"])
    func boundPort(host: String) async throws {
        try await ServerHarness.with(ServerHarness.admin(.ip(host, port: 0))) { endpoint in
            guard case .ip(host, let port) = endpoint else {
                Issue.record("bound to \(endpoint.text)")
                return
            }
            #expect(port > 0)
        }
    }

    @Test("an address in use makes both run and boundAddress throw the errno")
    func addressInUse() async throws {
        try await ServerHarness.with(ServerHarness.admin()) { endpoint in
            let second = ServerHarness.health(endpoint)
            let expected = ControlServerError(
                serverName: "health",
                address: endpoint,
                reason: .cannotBind(errno: EADDRINUSE)
            )
            await #expect(throws: expected) { try await second.run() }
            await #expect(throws: expected) { try await second.boundAddress }
            #expect(expected.description == "health: cannot listen on \(endpoint.text): Address already in use")
        }
    }

    @Test("the error names the address in use when there are several", arguments: [0, 1, 2])
    func severalAddresses(index: Int) async throws {
        try await ServerHarness.with(ServerHarness.health()) { taken in
            var addresses = [ServerHarness.loopback, ServerHarness.loopback]
            addresses.insert(taken, at: index)
            let server = ServerHarness.admin(
                addresses[0],
                access: .init(additionalListenAddresses: Array(addresses[1...]))
            )
            let expected = ControlServerError(
                serverName: "admin",
                address: taken,
                reason: .cannotBind(errno: EADDRINUSE)
            )
            let run = Task { try await server.run() }
            await #expect(throws: expected) { try await server.boundAddress }
            await #expect(throws: expected) { try await run.value }
        }
    }

    @Test("a Unix socket is served, and its file is removed at shutdown")
    func unixSocket() async throws {
        try await ServerHarness.withSocketPath { path in
            let status = try await ServerHarness.with(ServerHarness.admin(.unix(path))) { endpoint in
                #expect(endpoint == .unix(path))
                return try await ServerHarness.blocking { try AdminClient(of: endpoint).status() }
            }
            #expect(status == Fixtures.status)
            #expect(access(path, F_OK) != 0)
        }
    }

    @Test("a socket that a dead process left behind is replaced")
    func staleSocket() async throws {
        try await ServerHarness.withSocketPath { path in
            let left = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0)
            try bind(left, path)
            close(left)
            try #require(access(path, F_OK) == 0)
            let pools = try await ServerHarness.with(ServerHarness.admin(.unix(path))) { endpoint in
                try await ServerHarness.blocking { try AdminClient(of: endpoint).pools() }
            }
            #expect(pools == Fixtures.pools)
        }
    }

    @Test("a socket with a live listener is not replaced")
    func livingSocket() async throws {
        try await ServerHarness.withSocketPath { path in
            try await ServerHarness.with(ServerHarness.admin(.unix(path))) { endpoint in
                let second = ServerHarness.admin(.unix(path))
                await #expect(throws: ControlServerError(serverName: "admin", address: endpoint, reason: .socketInUse))
                {
                    try await second.run()
                }
                let status = try await ServerHarness.blocking { try AdminClient(of: endpoint).status() }
                #expect(status.name == "lb-1")
            }
        }
    }

    @Test("a file that is not a socket is left alone")
    func noSocket() async throws {
        try await ServerHarness.withSocketPath { path in
            close(open(path, O_WRONLY | O_CREAT, 0o600))
            let server = ServerHarness.admin(.unix(path))
            await #expect(throws: ControlServerError(serverName: "admin", address: .unix(path), reason: .notASocket)) {
                try await server.run()
            }
            #expect(access(path, F_OK) == 0)
        }
    }

    @Test("stop before run and stop twice are harmless")
    func stopEarly() async throws {
        let server = ServerHarness.admin()
        await server.stop()
        await server.stop()
        try await server.run()
        await #expect(
            throws: ControlServerError(serverName: "admin", address: ServerHarness.loopback, reason: .stopped)
        ) {
            try await server.boundAddress
        }
    }

    @Test("in a service group, the server responds until later services have stopped")
    func outlivesLaterServices() async throws {
        let server = ServerHarness.admin(
            ServerHarness.loopback,
            Fixtures.sources(readiness: Fixtures.unready)
        )
        let draining = DrainingService(server: server)
        let group = ServiceGroup(
            configuration: .init(
                services: [
                    .init(service: server),
                    .init(service: draining, successTerminationBehavior: .gracefullyShutdownGroup),
                ],
                logger: Logger(label: "test")
            )
        )
        async let run: Void = group.run()
        _ = try await server.boundAddress
        await group.triggerGracefulShutdown()
        try await run
        #expect(await draining.response?.hasPrefix("HTTP/1.1 503 ") == true)
    }

    private func bind(_ descriptor: Int32, _ path: String) throws {
        var address = sockaddr_un()
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path.utf8) }
        let code = withUnsafePointer(to: address) { pointer in
            pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                Glibc.bind(descriptor, $0, socklen_t(MemoryLayout<sockaddr_un>.size))
            }
        }
        try #require(code == 0)
    }
}

/// Asks the server for its readiness after the shutdown has begun.
private actor DrainingService: Service {
    private let server: AdminServer
    private(set) var response: String?

    init(server: AdminServer) {
        self.server = server
    }

    func run() async throws {
        try await gracefulShutdown()
        let request = "GET /readyz HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
        response = try await ServerHarness.exchange(request, with: server.boundAddress)
    }
}
