import ApusConfiguration
import Base
import Glibc
import TestTraits
import Testing

@testable import Harness

/// Which connections end when a backend is down or drained, and which do not.
@Suite("TCP streams of down or drained backends", .sockets)
struct StreamWithdrawalTests {
    private func drain(_ backend: String, _ isDrained: Bool, by node: RunningNode) async throws {
        let response = try await node.put("/v1/pools/main/backends/\(backend)", "{\"drain\": \(isDrained)}")
        #expect(response.status == 200)
    }

    @Test("a backend drained during the connect is replaced by another")
    func whileConnecting() async throws {
        let slow = try TestSocket.bind(.ip("127.0.0.1", port: 0))
        defer { close(slow) }
        // With a backlog of one, the next connect completes only after an accept.
        guard listen(slow, 0) == 0 else { throw WireError.system("listen", errno) }
        let port = TestSocket.port(of: slow)
        let first = try Client(.ip("127.0.0.1", port: port))
        defer { first.close() }
        let other = try Backend.lineEcho("other")
        let list = ["{name: slow, address: \"127.0.0.1:\(port)\"}", "{name: other, address: \"\(other.address)\"}"]
        let yaml = streamYAML(list, pool: "drain_deadline: 0s, timeouts: {connect: 20s}")
        try await serve(yaml: yaml, stopping: [other]) { node in
            try await drain("other", true, by: node)
            let client = try node.client()
            try await node.until(#"apus_backend_in_flight{pool="main",backend="slow"}"#, is: 1)
            try await drain("other", false, by: node)
            try await drain("slow", true, by: node)
            let accepted = accept(slow, nil, nil)
            defer { close(accepted) }
            #expect(try client.line() == "other")
        }
    }

    @Test("connections survive panic mode, even across reloads, and close when it ends")
    func panic() async throws {
        let names = ["a", "b"]
        let up = Monitor(Set(names))
        let backends = try names.map { name in
            try Backend { connection in
                while let line = try connection.stream.readLine() {
                    let health = up.now.contains(name) ? "+PONG" : "-ERR"
                    try connection.send(line == "PING" ? "\(health)\r\n" : "\(name): \(line)\r\n")
                }
            }
        }
        let list = zip(names, backends).map { "{name: \($0), address: \"\($1.address)\"}" }
        let times = "interval: 20ms, timeout: 9s, unhealthy_threshold: 1"
        let check = #"{type: tcp, send: "PING\r\n", expect: "+PONG", \#(times)}"#
        let pool = "health_check: \(check), on_down: close, panic_threshold: 50"
        let (isUpA, isUpB) = (
            #"apus_backend_up{pool="main",backend="a"}"#, #"apus_backend_up{pool="main",backend="b"}"#
        )
        try await serve(yaml: streamYAML(list, pool: pool), stopping: backends) { node in
            try await node.until(isUpA, is: 1)
            try await node.until(isUpB, is: 1)
            up.update { $0 = ["a"] }
            try await node.until(isUpB, is: 0)
            let client = try node.client()
            #expect(try client.exchangeLine("x") == "a: x")
            up.update { $0 = [] }
            try await node.until(isUpA, is: 0)
            #expect(try client.exchangeLine("y") == "a: y")
            try await node.reload(streamYAML(list, pool: "\(pool), keepalive: 7"))
            #expect(try client.exchangeLine("z") == "a: z")
            up.update { $0 = ["b"] }
            #expect(try client.isReset())
            #expect(try node.client().exchangeLine("x") == "b: x")
        }
    }
}
