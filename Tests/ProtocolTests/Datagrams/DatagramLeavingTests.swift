import TestTraits
import Testing

@testable import Harness

@Suite("UDP sessions of removed backends", .sockets, .timeLimit(.minutes(3)))
struct DatagramLeavingTests {
    @Test("a session moves to the replacement after a reload, although the old backend still responds")
    func replaced() async throws {
        let (one, two) = (try DatagramBackend.echoing("one"), try DatagramBackend.echoing("two"))
        defer { two.stop() }
        try await serveDatagrams(one) { node in
            let client = try node.datagramClient()
            #expect(try client.exchange("a") == "one:a")
            try await node.reload(datagramConfiguration([two]))
            #expect(try client.exchange("b") == "two:b")
            #expect(try await node.metric(#"apus_backend_in_flight{pool="main",backend="two"}"#) == 1)
        }
    }

    @Test(
        "only sessions without responses leave a drained backend",
        arguments: [#"{"drain": true}"#, #"{"weight": 0}"#]
    )
    func withdrawn(decision: String) async throws {
        let backends = try ["one", "two"].map { name in
            try DatagramBackend(name) { $0 == "log" ? [] : ["\(name):\($0)"] }
        }
        try await serveDatagrams(backends[0], backends[1]) { node in
            let (talkers, senders) = (
                try (0..<2).map { _ in try node.datagramClient() }, try (0..<2).map { _ in try node.datagramClient() }
            )
            let before = try talkers.map { try $0.exchange("a").prefix(3) }
            #expect(before.sorted() == ["one", "two"])
            for sender in senders { try sender.send("log") }
            #expect(try await node.put("/v1/pools/main/backends/one", decision).status == 200)
            func ports(_ backend: DatagramBackend) -> Set<Int> {
                Set(backend.requests.now.filter { $0.text == "log" }.map(\.port))
            }
            while ports(backends[1]).count < 2 {
                for sender in senders { try sender.send("log") }
                #expect(try talkers.map { try $0.exchange("b").prefix(3) } == before)
                try await Task.sleep(for: .milliseconds(50))
            }
            #expect(ports(backends[0]).count == 1)
        }
    }
}
