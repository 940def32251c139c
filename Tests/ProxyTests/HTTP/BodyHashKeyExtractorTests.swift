import TestTraits
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Proxy

@Suite("Hash key lists and keys from request bodies", .sockets) struct BodyHashKeyExtractorTests {
    private static let setups = [
        (listener: "pool: web", pool: ""),
        (
            listener: "routes: [{match: {body: {regex: gold, limit: 4B}}, respond: {status: 204}}, {pool: web}]",
            pool: ""
        ),
        (listener: "routes: [{match: {body: {regex: gold}}, respond: {status: 204}}, {pool: web}]", pool: ""),
        (listener: "pool: web", pool: "request_buffering: true"),
    ]

    private func withHarness(setup: Int = 0, _ body: (ProxyHarness) throws -> Void) throws {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", \(Self.setups[setup].listener)}}
            pools:
              web:
                algorithm: consistent_hash
                hash_key: [{header: first}, {json_pointer: /id, limit: 32B}, {header: last}]
                backends: ["192.0.2.9:1", "192.0.2.9:2", "192.0.2.9:3"]
                \(Self.setups[setup].pool)
            """
        let harness = try ProxyHarness(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        try body(harness)
        harness.end()
        #expect(harness.inFlight == [0, 0, 0] && harness.worker.requestBufferUsage.bufferedBytes == 0)
    }

    /// Sends a request in parts, and returns the chosen backend's port and the bytes that it received.
    private func post(_ harness: ProxyHarness, _ headers: String, _ parts: String...) throws -> (
        port: Int, text: String
    ) {
        let client = try harness.client()
        for part in ["POST / HTTP/1.1\r\nHost: a\r\n\(headers)\r\n\r\n"] + parts {
            client.send(part)
            harness.settle()
        }
        let port = try #require(harness.connector.pendingConnects.first?.port)
        return (port, try #require(try harness.accept()).text)
    }

    @Test("the first source present chooses the backend, however the body arrives", arguments: 0..<4)
    func precedence(setup: Int) throws {
        try withHarness(setup: setup) { harness in
            for id in 0..<10 {
                let owner = try post(harness, "First: \(id)\r\nContent-Length: 10", #"{"id":"x"}"#).port
                let split = try post(harness, "First:\r\nLast: x\r\nContent-Length: 8", #"{"id":"#, "\(id)}")
                #expect(split.port == owner && split.text.hasSuffix("\r\n\r\n{\"id\":\(id)}"))
                let chunked = try post(
                    harness,
                    "Transfer-Encoding: chunked",
                    "6\r\n{\"id\":\r\n",
                    "2\r\n\(id)}\r\n0\r\n\r\n"
                )
                #expect(chunked.port == owner)
                #expect(try post(harness, "Last: \(id)\r\nContent-Length: 2", "{}").port == owner)
            }
        }
    }

    @Test("a body is streamed once the key is known or cannot be in it")
    func streaming() throws {
        try withHarness { harness in
            for id in 0..<10 {
                let owner = try post(harness, "First: \(id)\r\nContent-Length: 999").port
                let start = #"{"id":\#(id),"text":"more than the limit allows"#
                let long = try post(harness, "Content-Length: 999", start)
                #expect(long.port == owner && long.text.hasSuffix(start))
                #expect(try post(harness, "Last: \(id)\r\nContent-Length: 999", "GIF").port == owner)
            }
        }
    }

    @Test("one client's requests without a key are spread by load")
    func noKey() throws {
        try withHarness { harness in
            for _ in 0..<9 { _ = try post(harness, "Content-Length: 2", "{}") }
            #expect(harness.inFlight == [3, 3, 3])
        }
    }

    @Test("the node sends 100 Continue to get the body")
    func expectContinue() throws {
        try withHarness { harness in
            let request = try post(harness, "Expect: 100-continue\r\nContent-Length: 2", "{}")
            #expect(harness.wires[0].text == "HTTP/1.1 100 Continue\r\n\r\n" && !request.text.contains("100-continue"))
        }
    }
}
