import TestTraits
import Testing

@testable import Harness

@Suite("UDP load balancing", .sockets)
struct DatagramBalancingTests {
    private static func metric(_ name: String, _ backend: String) -> String {
        "apus_backend_\(name){pool=\"main\",backend=\"\(backend)\"}"
    }

    @Test("a backend with a closed port is ejected without losing datagrams")
    func rejection() async throws {
        let (backend, gone) = (try DatagramBackend.echoing("one"), try DatagramSocket.refusing())
        let yaml = """
            listeners:
              dns: {address: "127.0.0.1:0", protocol: udp, pool: main}
            pools:
              main:
                backends: ["127.0.0.1:\(gone.port)", {name: one, address: "\(backend.address)"}]
                passive_health: {consecutive_failures: 2}
            admin: {address: "127.0.0.1:0"}
            """
        defer { backend.stop() }
        try await serve(yaml: yaml) { node in
            try await node.untilReady()
            for number in 0..<10 { #expect(try node.datagramClient().exchange("\(number)") == "one:\(number)") }
            try await node.until(Self.metric("failures_total", "127.0.0.1:\(gone.port)"), isAtLeast: 2)
            try await node.until(Self.metric("up", "127.0.0.1:\(gone.port)"), is: 0)
        }
    }

    @Test("a datagram is dropped after a few refusals, regardless of the pool's size")
    func rejectionByAll() async throws {
        let gone = try (0..<9).map { _ in try DatagramSocket.refusing() }
        let list = gone.map { "\"127.0.0.1:\($0.port)\"" }.joined(separator: ", ")
        let yaml = """
            listeners:
              dns: {address: "127.0.0.1:0", protocol: udp, pool: main}
            pools:
              main: {backends: [\(list)], passive_health: off}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml) { node in
            try await node.untilReady()
            try node.datagramClient().send("a")
            try await node.until(#"apus_udp_sessions_ended_total{listener="dns",reason="no_backend"}"#, is: 1)
            #expect(try await node.metric(#"apus_udp_datagrams_lost_total{listener="dns",reason="no_backend"}"#) == 1)
            #expect(try await node.metric("apus_in_flight") == 0)
        }
    }

    @Test("a session fails over when its backend's port closes, and stays on the new backend")
    func rejectionLater() async throws {
        let two = try DatagramBackend.echoing("two")
        let first = try DatagramSocket()
        let yaml = """
            listeners:
              dns: {address: "127.0.0.1:0", protocol: udp, pool: main}
            pools:
              main:
                backends: [{name: first, address: "127.0.0.1:\(first.port)"}, {name: two, address: "\(two.address)"}]
            """
        defer { two.stop() }
        try await serve(yaml: yaml) { node in
            try await node.untilReady()
            // One of the two clients reaches the first backend, which reveals which one.
            let clients = try (0..<2).map { _ in try node.datagramClient() }
            for (index, client) in clients.enumerated() { try client.send("\(index)") }
            let (text, sender, size) = try first.receiveFrom()
            let client = clients[text == "0" ? 0 : 1]
            first.send("welcome", to: sender, size: size)
            #expect(try client.receive() == "welcome")
            try first.connectToItself()
            // This datagram is lost before the error is known, so the client retries.
            try client.send("lost")
            #expect(try client.exchange("again") == "two:again")
            #expect(try client.exchange("once more") == "two:once more")
            #expect(Set(two.requests.now.suffix(2).map(\.port)).count == 1)
        }
    }

    @Test("a UDP health check marks a backend down, and its sessions move with their next datagram")
    func checks() async throws {
        let isWell = Monitor(true)
        let one = try DatagramBackend("one") { text in
            text == "ping" ? [isWell.now ? "pong" : "busy"] : ["one:\(text)"]
        }
        let two = try DatagramBackend("two") { text in [text == "ping" ? "a pong of two" : "two:\(text)"] }
        let check = "{type: udp, send: ping, expect: pong, interval: 20ms, timeout: 9s, unhealthy_threshold: 1}"
        try await serveDatagrams(one, two, pool: "health_check: \(check)") { node in
            for name in ["one", "two"] { try await node.until(backend: name, isUp: true) }
            let clients = try (0..<2).map { _ in try node.datagramClient() }
            #expect(try clients.map { try $0.exchange("a") }.sorted() == ["one:a", "two:a"])
            isWell.update { $0 = false }
            try await node.until(backend: "one", isUp: false)
            #expect(try clients.map { try $0.exchange("b") } == ["two:b", "two:b"])
            isWell.update { $0 = true }
            try await node.until(backend: "one", isUp: true)
            #expect(try clients.map { try $0.exchange("c") } == ["two:c", "two:c"])
        }
    }

    @Test("a refused health check marks a backend down")
    func refusedCheck() async throws {
        let (backend, gone) = (try DatagramBackend.echoing("one"), try DatagramSocket.refusing())
        defer { backend.stop() }
        let yaml = """
            listeners:
              dns: {address: "127.0.0.1:0", protocol: udp, pool: main}
            pools:
              main:
                backends: [{name: gone, address: "127.0.0.1:\(gone.port)"}, {name: one, address: "\(backend.address)"}]
                health_check: {type: udp, send: {hex: 00 ff}, timeout: 15s}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml) { node in
            try await node.untilReady()
            try await node.until(#"apus_backend_check_failures_total{pool="main",backend="gone"}"#, is: 1)
            #expect(try await node.metric(Self.metric("up", "gone")) == 0)
            #expect(try await node.metric(Self.metric("up", "one")) == 1)
        }
    }

    @Test("a backend that is drained keeps its sessions and gets no new ones")
    func drain() async throws {
        let (one, two) = (try DatagramBackend.echoing("one"), try DatagramBackend.echoing("two"))
        try await serveDatagrams(one, two) { node in
            let clients = try (0..<2).map { _ in try node.datagramClient() }
            let before = try clients.map { try $0.exchange("a").prefix(3) }
            #expect(before.sorted() == ["one", "two"])
            #expect(try await node.put("/v1/pools/main/backends/one", #"{"drain": true}"#).status == 200)
            try await node.until(backend: "one", isUp: false)
            #expect(try clients.map { try $0.exchange("b").prefix(3) } == before)
            for _ in 0..<4 { #expect(try node.datagramClient().exchange("c") == "two:c") }
        }
    }

    @Test("max_connections bounds the sessions of a backend")
    func fullBackends() async throws {
        let one = try DatagramBackend.echoing("one")
        defer { one.stop() }
        let yaml = """
            listeners:
              dns: {address: "127.0.0.1:0", protocol: udp, pool: main}
            pools:
              main: {backends: [{name: one, address: "\(one.address)", max_connections: 1}]}
            admin: {address: "127.0.0.1:0"}
            """
        try await serve(yaml: yaml) { node in
            try await node.untilReady()
            let client = try node.datagramClient()
            #expect(try client.exchange("a") == "one:a")
            try node.datagramClient().send("b")
            let lost = #"apus_udp_datagrams_lost_total{listener="dns",reason="no_backend"}"#
            try await node.until(lost, is: 1)
            #expect(try client.exchange("c") == "one:c")
            #expect(one.requests.now.map(\.text) == ["a", "c"])
        }
    }

    @Test("independent nodes send a client to the same backend", arguments: ["maglev", "ip_hash"])
    func sameOnAllNodes(algorithm: String) async throws {
        let backends = try ["one", "two", "three"].map { try DatagramBackend.echoing($0) }
        defer { for backend in backends { backend.stop() } }
        let once = "sessions: {responses: 1}"
        let yaml = datagramConfiguration(backends, listener: once, pool: "algorithm: \(algorithm)")
        try await serve(yaml: yaml) { node in
            let other = try await RunningNode.start(configuration("\n" + yaml))
            try await node.untilReady()
            try await other.untilReady()
            var seen: Set<String> = []
            for host in 1..<40 {
                let responses = try [node, other].map { try $0.datagramClient(from: "127.0.0.\(host)").exchange("q") }
                #expect(responses[0] == responses[1])
                seen.insert(responses[0])
            }
            #expect(seen.count == 3)
            await other.beginShutdown()
            try other.untilEnded()
        }
    }
}
