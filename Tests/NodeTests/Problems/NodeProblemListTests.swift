import TestTraits
import Testing

@testable import Harness

@Suite(.sockets) struct NodeProblemListTests {
    @Test func a_full_node_names_its_limit_and_stays_ready() async throws {
        let backend = try Backend.responding()
        let yaml = """
            node: {name: full, threads: 1, state_directory: /nonexistent, max_connections: 2}
            admin: {address: "127.0.0.1:0"}
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: ["\(backend.address)"]}}
            """
        try await serve(yaml: "\n" + yaml, stopping: [backend]) { (node: RunningNode) async throws in
            let clients = try (0..<2).map { _ in try node.client() }
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try await !node.admin("/v1/cluster").text.contains("it was at node.max_connections") {
                if ContinuousClock.now > deadline { throw WireError.hang("waiting for the problem") }
                for client in clients { #expect(try client.get().status == 200) }
                _ = try? node.get()
            }
            #expect(try await node.metric(#"apus_problems{kind="overloaded",level="error",pool=""}"#) == 1)
            #expect(try await node.metric("apus_ready") == 1)
        }
    }

    @Test func a_full_listener_reports_its_waiting_clients() async throws {
        let admin = "admin: {address: '127.0.0.1:0'}"
        try await serve(try Backend.responding(), listener: "max_connections: 1", rest: admin) {
            (node: RunningNode) async throws in
            let admitted = try node.client()
            #expect(try admitted.get().status == 200)
            let waiting = try (0..<5).map { _ in try node.client() }
            for client in waiting { try client.send(Request.get("/")) }
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try await !node.admin("/v1/cluster").text.contains("keeps 5 new connections waiting") {
                if ContinuousClock.now > deadline { throw WireError.hang("waiting for the problem") }
                #expect(try admitted.get().status == 200)
            }
            for client in waiting { client.close() }
        }
    }
}
