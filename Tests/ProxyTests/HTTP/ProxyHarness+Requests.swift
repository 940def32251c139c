@testable import ApusConfiguration
@testable import ConfigurationReader

extension ProxyHarness {
    /// Creates a node with the pool `main` on ports 1 and 2, and the pool `spare` on port 3.
    convenience init(web: String, main: String = "", rest: String = "") throws {
        try self.init(try Self.configuration(web: web, main: main, rest: rest))
    }

    static func configuration(web: String, main: String = "", rest: String = "") throws -> Configuration {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", \(web)}}
            pools:
              main: {backends: ["192.0.2.9:1", "192.0.2.9:2"], keepalive: 0, \(main)}
              spare: {backends: ["192.0.2.9:3"], keepalive: 0}
            \(rest)
            """
        return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
    }

    /// Sends a GET, by default on a new connection, and returns the connection.
    @discardableResult
    func sendGET(_ path: String = "/", _ headers: [String] = [], on connection: FakeConnection? = nil) throws
        -> FakeConnection
    {
        let client = try connection ?? self.client()
        client.send("GET \(path) HTTP/1.1\r\nHost: a\r\n\(headers.map { $0 + "\r\n" }.joined())\r\n")
        self.settle()
        return client
    }

    /// Sends a GET and lets any backends respond; `requests` has what each port received.
    @discardableResult
    func roundTrip(
        _ path: String = "/",
        _ headers: [String] = [],
        on connection: FakeConnection? = nil,
        responseHeaders: String = ""
    ) throws -> (status: Int?, response: String, requests: [Int: String]) {
        let client = try self.sendGET(path, headers, on: connection)
        var requests: [Int: String] = [:]
        while let port = self.connector.pendingConnects.first?.port, let backend = try self.accept() {
            requests[port] = backend.takeText()
            backend.send("HTTP/1.1 200 OK\r\n\(responseHeaders)Content-Length: 0\r\n\r\n")
            self.settle()
        }
        let response = client.takeText()
        return (Int(response.dropFirst(9).prefix(3)), response, requests)
    }
}
