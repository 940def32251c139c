import ApusConfiguration
import Base
import Glibc
import Logging
import NIOPosix

@testable import Control

/// The common interface of the control servers.
protocol TestableServer: Sendable {
    var boundAddress: Endpoint { get async throws }
    func run() async throws
    func stop() async
}

extension AdminServer: TestableServer {}
extension HealthServer: TestableServer {}
extension ControlServer: TestableServer {}
extension MetricsServer: TestableServer {}

enum ServerHarness {
    /// An ephemeral loopback port.
    static let loopback = Endpoint.ip("127.0.0.1", port: 0)
    static let group = MultiThreadedEventLoopGroup.singleton
    static let logger = Logger(label: "test")

    static func admin(
        _ endpoint: Endpoint = loopback,
        _ sources: AdminHandlers = Fixtures.sources(),
        access: Configuration.AdminAccess = .init(opensBasicCommands: true),
        tokens: AdminTokens? = nil
    ) -> AdminServer {
        AdminServer(
            endpoint: endpoint,
            access: access,
            tokens: tokens,
            sources: sources,
            group: group,
            logger: logger
        )
    }

    static func health(_ endpoint: Endpoint = loopback, _ sources: AdminHandlers = Fixtures.sources()) -> HealthServer {
        HealthServer(
            endpoint: endpoint,
            sources: sources,
            group: group,
            logger: logger
        )
    }

    /// Runs a server during `body`, then waits for its graceful shutdown.
    static func with<Result: Sendable>(
        _ server: some TestableServer,
        _ body: (Endpoint) async throws -> Result
    ) async throws -> Result {
        async let run: Void = server.run()
        let result: Result
        do {
            result = try await body(server.boundAddress)
        } catch {
            await server.stop()
            throw error
        }
        await server.stop()
        try await run
        return result
    }

    /// A pool with more threads than concurrently blocking tests.
    ///
    /// The shared pool has one per core, so clients that wait for seconds would stall the others.
    private static let threads = {
        let threads = NIOThreadPool(numberOfThreads: 64)
        threads.start()
        return threads
    }()

    /// Runs blocking work off the server's threads.
    static func blocking<Result: Sendable>(_ body: @escaping @Sendable () throws -> Result) async throws -> Result {
        try await threads.runIfActive(body)
    }

    /// Sends a request on a new connection and returns everything received until it closes.
    static func exchange(_ request: String, with endpoint: Endpoint) async throws -> String {
        try await blocking {
            let socket = try BlockingSocket(to: endpoint, timeout: .seconds(60))
            try socket.send(Array(request.utf8))
            var bytes: [UInt8] = []
            while true {
                let more = try socket.receive()
                if more.isEmpty { break }
                bytes += more
            }
            return String(decoding: bytes, as: UTF8.self)
        }
    }

    /// Sends a request on an open connection and returns the next read, which is empty at EOF.
    static func sendRequest(_ socket: borrowing BlockingSocket, _ request: String) throws -> String {
        try socket.send(Array(request.utf8))
        let response = try socket.receive()
        return String(decoding: response, as: UTF8.self)
    }

    /// Overwrites a file.
    static func write(_ text: String, to path: String) throws {
        let descriptor = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0o600)
        guard descriptor >= 0 else { throw BlockingSocket.Failure.system(errno) }
        defer { close(descriptor) }
        let bytes = Array(text.utf8)
        guard Glibc.write(descriptor, bytes, bytes.count) == bytes.count else {
            throw BlockingSocket.Failure.system(errno)
        }
    }

    /// Runs `body` with the path of a socket in a directory that is removed afterwards.
    static func withSocketPath<Result>(_ body: (String) async throws -> Result) async throws -> Result {
        var template = Array("/tmp/apus-test-XXXXXX".utf8CString)
        guard mkdtemp(&template) != nil else { throw BlockingSocket.Failure.system(errno) }
        let directory = String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
        defer {
            unlink("\(directory)/s")
            rmdir(directory)
        }
        return try await body("\(directory)/s")
    }
}

extension AdminClient {
    /// Creates a client with a long timeout, because hundreds of tests run concurrently.
    init(of endpoint: Endpoint, token: String? = nil) {
        self.init(endpoint: endpoint, timeout: .seconds(60), token: token)
    }
}
