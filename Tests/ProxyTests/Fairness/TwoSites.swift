import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

/// A node with two event loops whose hosts `a` and `b` each have a pool, for tests of how clients affect each other.
struct TwoSites {
    static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

    let harness: ProxyHarness

    /// Runs a script, then closes all connections and expects that nothing stays in use.
    static func run(
        pools: String = "",
        listener: String = "",
        node: String = "",
        _ script: (TwoSites, ProxyHarness) throws -> Void
    ) throws {
        let yaml = """
            node: {name: n\(node)}
            listeners: {web: {address: "127.0.0.1:0", routes: [{match: {host: a}, pool: a}, {pool: b}]\(listener)}}
            pools: {a: {backends: ["192.0.2.9:1"]\(pools)}, b: {backends: ["192.0.2.9:2"]\(pools)}}
            """
        let harness = try ProxyHarness(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }, workers: 2)
        defer { harness.end() }
        try script(TwoSites(harness: harness), harness)
        for wire in harness.wires { wire.close() }
        harness.settle()
        #expect(harness.heldResources == [])
    }

    static func body(kibibytes: Int) -> String { String(repeating: "x", count: kibibytes << 10) }

    func send(_ parts: String..., from wire: FakeConnection) {
        for part in parts { wire.send(part) }
        self.harness.settle()
    }

    /// Sends a request on a new connection; `rest` follows the `Host` line.
    func request(_ host: String = "a", method: String = "GET", rest: String = "\r\n", worker: Int = 0) throws
        -> FakeConnection
    {
        let client = try self.harness.client(worker: worker)
        self.send("\(method) / HTTP/1.1\r\nHost: \(host)\r\n\(rest)", from: client)
        return client
    }

    /// Starts a response to a client that does not read; `rest` follows the status line.
    func stalledDownload(_ rest: String, host: String = "a", worker: Int = 0) throws -> (
        client: FakeConnection, backend: FakeConnection
    ) {
        let client = try self.request(host, worker: worker)
        let backend = try #require(try self.harness.accept())
        client.pause()
        self.send("HTTP/1.1 200 OK\r\n\(rest)", from: backend)
        return (client, backend)
    }

    /// Lets a client read, and returns the body that it has received, with its framing.
    func read(_ client: FakeConnection) -> String {
        client.resume()
        self.harness.settle()
        return client.text.firstRange(of: "\r\n\r\n").map { String(client.text[$0.upperBound...]) } ?? ""
    }

    /// Accepts a connection as an HTTP/2 backend, and reads what the node has sent.
    func http2Backend() throws -> SimulatedHTTP2Peer {
        let backend = SimulatedHTTP2Peer(try #require(try self.harness.accept()), isServer: true)
        self.harness.settle()
        backend.read()
        return backend
    }
}
