import ApusConfiguration
import Base
import Node
import TestTraits
import Testing

@testable import Harness

@Suite("Admin and metrics access", .sockets)
struct OperatorAccessTests {
    private func yaml(_ backend: Backend, _ rest: String) -> String {
        """
        listeners: {web: {address: "127.0.0.1:0", pool: main}}
        pools: {main: {backends: ["\(backend.address)"]}}
        \(rest)
        """
    }

    private func status(of token: String, at endpoint: Endpoint) throws -> Int {
        let headers = "Host: x\r\nConnection: close\r\nAuthorization: Bearer \(token)"
        return try Client(endpoint).exchange("GET /v1/status HTTP/1.1\r\n\(headers)\r\n\r\n").status
    }

    @Test("a changed token applies after a reload, and an invalid file changes nothing")
    func token() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let path = try directory.write("token", "first\n")
        let backend = try Backend.responding()
        let text = yaml(backend, "admin: {address: \"127.0.0.1:0\", token_file: \(path)}")
        try await serve(yaml: text, stopping: [backend]) { node in
            try await node.untilReady()
            let admin = try #require(try await node.node.adminAddress)
            #expect(try status(of: "first", at: admin) == 200)
            #expect(try status(of: "second", at: admin) == 401)
            _ = try directory.write("token", "second\n")
            await node.reloadUnchanged()
            #expect(try status(of: "first", at: admin) == 401)
            #expect(try status(of: "second", at: admin) == 200)
            _ = try directory.write("token", "")
            await node.reloadUnchanged()
            #expect(try status(of: "second", at: admin) == 200)
        }
    }

    @Test("metrics are served on a separate address, even with the admin API off")
    func metrics() async throws {
        let backend = try Backend.responding()
        let text = yaml(backend, "admin: off\nmetrics: {address: \"127.0.0.1:0\"}")
        try await serve(yaml: text, stopping: [backend]) { node in
            let address = try #require(try await node.node.metricsAddress)
            let request = { (path: String) in "GET \(path) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n" }
            let response = try Client(address).exchange(request("/metrics"))
            #expect(response.status == 200 && response.text.contains("\napus_ready "))
            #expect(try Client(address).exchange(request("/v1/status")).status == 404)
        }
    }
}
