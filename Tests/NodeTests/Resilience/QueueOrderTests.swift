import TestTraits
import Testing

@testable import Harness

@Suite("Queues over several event loops", .sockets)
struct QueueOrderTests {
    @Test("the oldest request is served first, whichever event loop it waits on")
    func oldestFirst() async throws {
        let turns = Monitor(0)
        let backend = try Backend { connection in
            while let request = try connection.request(), let number = Int(request.target.dropFirst()) {
                try turns.wait("its turn") { $0 > number }
                try connection.send(RawResponse.ok(request.target))
            }
        }
        let yaml = """
            node: {name: test-node, threads: 3, state_directory: /nonexistent}
            admin: {address: "127.0.0.1:0"}
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            pools:
              main: {backends: [{address: "\(backend.address)", max_connections: 1}]}
            """
        try await serve(yaml: "\n" + yaml, stopping: [backend]) { (node: RunningNode) async throws in
            // Connections are assigned to event loops round robin, so using two at a time loads the loops unevenly.
            let clients = try (0..<12).map { _ in try node.client() }
            let order = [0, 3, 6, 1, 9, 4, 2, 7, 10, 5, 8, 11]
            for (number, client) in order.enumerated() {
                try clients[client].send(Request.get("/\(number)"))
                try await node.until("apus_pool_waiting{pool=\"main\"}", is: number)
            }
            for number in order.indices {
                turns.update { $0 = number + 1 }
                #expect(try clients[order[number]].response().text == "/\(number)")
            }
            #expect(backend.record.now.targets == order.indices.map { "/\($0)" })
        }
    }
}
