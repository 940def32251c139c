import TestTraits
import Testing

@testable import Harness

@Suite("Backend overrides and node drain", .sockets)
struct OperatorTests {
    private func yaml(_ backends: [Backend], _ pool: String = "algorithm: round_robin") -> String {
        let list = backends.enumerated().map { "{name: b\($0), address: \"\($1.address)\"}" }
        return """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            admin: {address: "127.0.0.1:0"}
            pools:
              main:
                backends: [\(list.joined(separator: ", "))]
                \(pool)
            """
    }

    @Test("a drained backend gets no new requests until it is undrained")
    func drain() async throws {
        let backends = [try Backend.responding(), try Backend.responding()]
        try await serve(yaml: yaml(backends), stopping: backends) { node in
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#).status == 200)
            #expect(try await node.admin("/v1/pools").text.contains(#""state":"draining""#))
            _ = try node.get()
            let before = backends[0].requests.count
            for _ in 0..<10 { #expect(try node.get().status == 200) }
            #expect(backends[0].requests.count == before)
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"drain": false}"#).status == 200)
            _ = try node.get()
            for _ in 0..<10 { #expect(try node.get().status == 200) }
            #expect(backends[0].requests.count >= before + 5)
        }
    }

    @Test("an in-flight request to a drained backend completes")
    func drainKeepsOldWork() async throws {
        let latch = ThreadLatch()
        let slow = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok("late"))
            }
        }
        try await serve(yaml: yaml([slow]), stopping: [slow]) { node in
            let client = try node.client()
            try client.send(Request.get("/"))
            while slow.requests.isEmpty { await Task.yield() }
            _ = try await node.put("/v1/pools/main/backends/b0", #"{"drain": true}"#)
            #expect(try await node.admin("/v1/pools").text.contains(#""in_flight":{"cluster":1,"local":1}"#))
            latch.open()
            #expect(try client.response().text == "late")
            #expect(try node.get().status == 503)
        }
    }

    @Test("a weight override applies until it is reset")
    func weight() async throws {
        let backends = [try Backend.responding(), try Backend.responding()]
        try await serve(yaml: yaml(backends), stopping: backends) { node in
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"weight": 3}"#).status == 200)
            _ = try node.get()
            let before = backends.map(\.requests.count)
            for _ in 0..<40 { _ = try node.get() }
            #expect(backends[0].requests.count - before[0] == 30)
            #expect(backends[1].requests.count - before[1] == 10)
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"weight": null}"#).status == 200)
            _ = try node.get()
            let after = backends.map(\.requests.count)
            for _ in 0..<40 { _ = try node.get() }
            #expect(backends[0].requests.count - after[0] == 20)
        }
    }

    @Test("an override expires automatically")
    func expiry() async throws {
        let backends = [try Backend.responding()]
        try await serve(yaml: yaml(backends), stopping: backends) { node in
            let response = try await node.put("/v1/pools/main/backends/b0", #"{"drain": true, "expires": "1s"}"#)
            #expect(response.status == 200)
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try node.get().status == 503, .now < deadline { await Task.yield() }
            #expect(try node.get().status == 200)
        }
    }

    @Test(
        "an unknown pool or backend gets 404",
        arguments: ["/v1/pools/none/backends/b0", "/v1/pools/main/backends/none"]
    )
    func missing(path: String) async throws {
        let backends = [try Backend.responding()]
        try await serve(yaml: yaml(backends), stopping: backends) { (node: RunningNode) async throws in
            #expect(try await node.put(path, #"{"drain": true}"#).status == 404)
        }
    }

    @Test("a drained node is unready but keeps serving")
    func nodeDrain() async throws {
        let backends = [try Backend.responding()]
        try await serve(yaml: yaml(backends), stopping: backends) { node in
            try await node.untilReady()
            #expect(try await node.put("/v1/node", #"{"drain": true}"#).status == 200)
            #expect(try await node.admin("/readyz").status == 503)
            #expect(try node.get().status == 200)
            #expect(try await node.put("/v1/node", #"{"drain": false}"#).status == 200)
            #expect(try await node.admin("/readyz").status == 200)
        }
    }
}
