import Base
import SharedTables
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader
@testable import EventLoops
@testable import Health
@testable import Proxy

/// A node with a sticky pool whose backends are identified by their ports, and whose wall clock follows the harness.
final class StickyNode {
    static let table = "sticky: {table: {key: '${query:room}', ttl: 10s}}"

    let harness: ProxyHarness
    private let configuration: ([Int]) throws -> Configuration
    private var cursors: [ObjectIdentifier: SharedTableCursor] = [:]

    init(
        _ keys: String = table,
        ports: [Int] = [1, 2, 3],
        backend: String = "",
        isClustered: Bool = false,
        workers: Int = 1,
        skew: UInt64 = 0
    ) throws {
        configuration = { ports in
            let backends = ports.map { "{address: '192.0.2.9:\($0)'\(backend)}" }.joined(separator: ", ")
            let tcp = keys.contains("client_ip") ? ", protocol: tcp" : ""
            let yaml = """
                listeners: {web: {address: "127.0.0.1:0", pool: main\(tcp)}}
                pools: {main: {backends: [\(backends)], timeouts: {connect: 2s, response: 1h}, \(keys)}}
                \(isClustered ? "cluster: {address: '127.0.0.1:7946', insecure: true}" : "")
                """
            return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
        }
        harness = try ProxyHarness(configuration(ports), workers: workers)
        for worker in harness.server.workers {
            worker.stickyKeys.clock = { [clock = harness.clock] in 1_000_000_000 + skew + clock.now / 1_000_000 }
        }
    }

    deinit { harness.end() }

    var table: SharedTable { harness.server.stickyKeys.table }
    var now: UInt64 { harness.worker.stickyKeys.clock() }
    var pendingPorts: [Int] { harness.connector.pendingConnects.map(\.port) }

    func serve(_ ports: [Int]) throws { try harness.reload(configuration(ports)) }

    @discardableResult
    func send(_ room: Int?, tag: Int = 0, headers: String = "", worker: Int = 0) throws -> FakeConnection {
        let client = try harness.client(worker: worker)
        client.send("GET /\(tag)?\(room.map { "room=\($0)" } ?? "") HTTP/1.1\r\nHost: a\r\n\(headers)\r\n")
        harness.settle()
        return client
    }

    /// Returns the tag of the request that a backend connection has received.
    static func tag(of wire: FakeConnection) -> Int? { Int(wire.text.dropFirst(5).prefix { $0 != "?" }) }

    func respond(on wire: FakeConnection?) {
        wire?.send("HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        harness.settle()
    }

    /// Completes a request, and returns its backend.
    @discardableResult
    func visit(_ room: Int?) throws -> Int {
        try send(room)
        let port = try #require(pendingPorts.first)
        respond(on: try harness.accept())
        return port
    }

    func room(on port: Int) throws -> Int { try #require(try (0..<100).first { try visit($0) == port }) }

    /// Fetches another node's changes through their wire encoding.
    func pull(from other: StickyNode) throws {
        while true {
            let bytes = BinaryPacker.encode(other.table.page(after: cursors[ObjectIdentifier(other)] ?? .init()))
            let page = try #require(BinaryPacker.decode(SharedTablePage.self, in: bytes))
            table.merge(page.records, now: now)
            cursors[ObjectIdentifier(other)] = page.cursor
            if !page.hasMore { return }
        }
    }

    func awaitFirstCheck(of port: Int) {
        let supervisor = harness.supervisor()
        supervisor.backends[port - 1].healthState = BackendHealthConsensus(
            nodeName: "lb-1",
            timing: .init(interval: .seconds(86_400), timeout: .seconds(1)),
            state: .unchecked,
            isAddedAtRuntime: false,
            now: supervisor.now()
        )
        supervisor.publishSnapshot()
        harness.settle()
    }
}
