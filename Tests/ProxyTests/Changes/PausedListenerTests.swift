import ApusConfiguration
import ConfigurationReader
import Logging
import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import Proxy

@Suite("Reloads before the listeners accept", .sockets)
struct PausedListenerTests {
    private func configuration(_ names: [String], body: String) throws -> Configuration {
        let keys = "address: '127.0.0.1:0', timeouts: {head: 10m}, routes: [{respond: {status: 200, body: \(body)}}]"
        let yaml = "listeners: {\(names.map { "\($0): {\(keys)}" }.joined(separator: ", "))}"
        return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
    }

    @Test("a client that connects early is served by the configuration of the last reload")
    func waitingClient() async throws {
        let server = try ProxyServer(
            configuration: try self.configuration(["kept", "removed"], body: "stale"),
            nodeName: "lb-1",
            workerFactory: .dedicatedThreads(count: 1),
            controlLoop: MultiThreadedEventLoopGroup.singleton.next(),
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() },
            seed: 1
        )
        try await server.bindListeners()
        await server.start()
        var clients = [try await TextClient(to: server.listenerAddresses[0].address)]
        try await server.reload(try self.configuration(["kept", "added"], body: "early"))
        #expect(server.listenerAddresses.map(\.name) == ["kept", "added"])
        clients.append(try await TextClient(to: server.listenerAddresses[1].address))
        let responses = clients.map { $0.send("/") }
        try await server.reload(try self.configuration(["kept", "added"], body: "fresh"))
        #expect(await server.clientConnectionCounts().accepted == 0)
        try await server.beginAccepting()
        for response in responses { #expect(try await response.get().contains("fresh")) }
        withExtendedLifetime(clients) {}
        await server.shutdown()
    }
}
