import TestTraits
import Testing

@testable import Harness

@Suite("Nodes of a cluster", .sockets)
struct ClusterNodeTests {
    private func pools(_ backends: [Backend], _ more: String = "algorithm: round_robin") -> String {
        let list = backends.enumerated().map { "{name: b\($0), address: \"\($1.address)\"}" }
        return """
            pools:
              main:
                backends: [\(list.joined(separator: ", "))]
                \(more)
            """
    }

    // MARK: Checks

    private let checks = "apus_backend_check_successes_total{pool=\"main\",backend=\"b0\"}"

    /// Checks made by each node.
    private func counts(_ nodes: [RunningNode]) async throws -> [Int] {
        var counts: [Int] = []
        for node in nodes { counts.append(try await node.metric(self.checks)) }
        return counts
    }

    /// Waits until exactly one node runs no checks while the others run many, and returns its index.
    private func untilOneIsIdle(_ nodes: [RunningNode], _ isWanted: (Int) -> Bool = { _ in true }) async throws -> Int {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while true {
            let before = try await self.counts(nodes)
            var growth: [Int] = []
            repeat {
                growth = zip(try await self.counts(nodes), before).map { $0 - $1 }
                if ContinuousClock.now > deadline { throw WireError.hang("waiting for one idle node: \(growth)") }
            } while growth.reduce(0, +) < 10 * nodes.count
            let idle = growth.indices.filter { growth[$0] == 0 }
            if let index = idle.first, idle.count == 1, isWanted(index) { return index }
        }
    }

    @Test("a draining node stops checking, and the idle node takes over")
    func drainEndsChecks() async throws {
        let backends = [try Backend.responding()]
        let pools = self.pools(backends, "health_check: {interval: 50ms}")
        try await withCluster(pools: pools, stopping: backends) { cluster in
            // Three of four check a backend.
            var nodes: [RunningNode] = []
            for name in ["one", "two", "three", "four"] { nodes.append(try await cluster.start(name)) }
            for node in nodes { try await node.untilAlive("one", "two", "three", "four") }
            let spare = try await self.untilOneIsIdle(nodes)
            let draining = (spare + 1) % nodes.count
            #expect(try await nodes[draining].put("/v1/node", #"{"drain": true}"#).status == 200)
            #expect(try await self.untilOneIsIdle(nodes) { $0 != spare } == draining)
            for node in nodes {
                try await node.untilMembers("one that drains") { $0.count { $0.isDraining && !$0.isReady } == 1 }
                // The backend is up on all nodes, including the one that does not check it.
                #expect(try await node.metric("apus_backend_up{pool=\"main\",backend=\"b0\"}") == 1)
                #expect(try node.get().status == 200)
            }
            #expect(try await nodes[draining].put("/v1/node", #"{"drain": false}"#).status == 200)
            #expect(try await self.untilOneIsIdle(nodes) { $0 != draining } == spare)
        }
    }

    @Test("a new node with a critical pool is ready only after it has reached a backend itself")
    func reachCriticalPool() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/gated" { try latch.wait() }
                try connection.send(RawResponse.ok())
            }
        }
        func pools(_ path: String) -> String {
            self.pools([backend], "critical: true\n    health_check: {path: \(path), interval: 50ms, timeout: 20s}")
        }
        try await withCluster(pools: pools("/health"), stopping: [backend]) { cluster in
            try await cluster.start("one")
            let newcomer = try await cluster.start("newcomer", pools: pools("/gated"), waitsUntilReady: false)
            try await newcomer.until("apus_backend_up{pool=\"main\",backend=\"b0\"}", is: 1)
            let response = try await newcomer.admin("/readyz")
            #expect(response.status == 503 && response.text.contains("no usable backend: main"))
            latch.open()
            try await newcomer.untilReady()
        }
    }

    // MARK: Names

    @Test("two nodes with the same name both serve, and the newer one reports the conflict")
    func shareName() async throws {
        let backends = [try Backend.responding()]
        try await withCluster(pools: self.pools(backends), stopping: backends) { cluster in
            let witness = try await cluster.start("witness")
            let older = try await cluster.start("twin")
            try await witness.untilAlive("twin", "witness")
            let younger = try await cluster.start("twin")
            try await witness.untilAlive("twin", "twin~2", "witness")
            var reported = ""
            for node in [witness, older, younger] {
                let response = try await node.admin("/readyz")
                #expect(response.status == 200)
                reported += response.text
                #expect(try node.get().status == 200)
            }
            #expect(reported.contains("another node has this name, so this node runs as twin~2"))
        }
    }

    // MARK: Metrics

    @Test("every metric is in the manual")
    func metricsAreDocumented() async throws {
        let backends = [try Backend.responding()]
        try await withCluster(pools: self.pools(backends), stopping: backends) { cluster in
            let node = try await cluster.start("one")
            let text = try await node.admin("/metrics").text
            let names = text.split(separator: "\n").filter { $0.hasPrefix("# TYPE ") }.map {
                $0.split(separator: " ")[2]
            }
            let source = #filePath.split(separator: "/").dropLast(3).joined(separator: "/")
            let manual = Set(
                try PrivateDirectory.text(at: "/\(source)/Packaging/man/apus.1").split { " \n".contains($0) }
            )
            #expect(names.count > 30)
            #expect(names.filter { !manual.contains($0) } == [])
        }
    }

    // MARK: Overrides

    @Test("an override applies on all nodes and survives a full cluster restart")
    func keepOverrides() async throws {
        let backends = [try Backend.responding(), try Backend.responding()]
        try await withCluster(pools: self.pools(backends), stopping: backends) { cluster in
            let weight = "apus_backend_weight{pool=\"main\",backend=\"b0\"}"
            var nodes = [try await cluster.start("one"), try await cluster.start("two")]
            #expect(try await nodes[1].put("/v1/pools/main/backends/b0", #"{"weight": 7}"#).status == 200)
            for node in nodes { try await node.until(weight, is: 7) }
            for node in nodes {
                await node.beginShutdown()
                try node.untilEnded()
            }
            // Start first the node on which no override was made.
            nodes = [try await cluster.start("one")]
            try await nodes[0].until(weight, is: 7)
            nodes.append(try await cluster.start("two"))
            try await nodes[1].until(weight, is: 7)
            #expect(try await nodes[0].put("/v1/pools/main/backends/b0", #"{"weight": null}"#).status == 200)
            for node in nodes { try await node.until(weight, is: 1) }
        }
    }

    @Test("a standalone node keeps its overrides across restarts")
    func keepAlone() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backends = [try Backend.responding(), try Backend.responding()]
        defer { for backend in backends { backend.stop() } }
        let yaml = """
            node: {name: alone, threads: 1, state_directory: \(directory.path)}
            admin: {address: "127.0.0.1:0"}
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            \(self.pools(backends))
            """
        let weight = "apus_backend_weight{pool=\"main\",backend=\"b0\"}"
        try await serve(yaml: "\n" + yaml) { node in
            #expect(try await node.put("/v1/pools/main/backends/b0", #"{"weight": 7}"#).status == 200)
            #expect(try await node.put("/v1/pools/main/backends/b1", #"{"drain": true}"#).status == 200)
            #expect(try await node.metric(weight) == 7)
            await node.beginShutdown()
            try node.untilEnded()
        }
        try await serve(yaml: "\n" + yaml) { node in
            // From the first request on.
            for _ in 0..<5 { #expect(try node.get().status == 200) }
            #expect(backends[1].requests.isEmpty)
            #expect(try await node.metric(weight) == 7)
            #expect(try await node.admin("/v1/pools").text.contains(#""state":"draining""#))
            #expect(try await node.put("/v1/pools/main/backends/b1", #"{"drain": false}"#).status == 200)
            await node.beginShutdown()
            try node.untilEnded()
        }
        try await serve(yaml: "\n" + yaml) { node in
            let pools = try await node.admin("/v1/pools").text
            #expect(!pools.contains(#""state":"draining""#))
            #expect(try await node.metric(weight) == 7)
        }
    }

    // MARK: Status and metrics

    @Test("status shows the active key through a rotation, and insecure mode")
    func keys() async throws {
        let backends = [try Backend.responding()]
        try await withCluster(pools: self.pools(backends), stopping: backends) { cluster in
            let open = try await cluster.start("open")
            let status = try await open.admin("/v1/status").text
            #expect(status.contains(#""insecure":true"#) && status.contains(#""key_id":null"#))
        }
        try await withCluster(pools: self.pools(backends), stopping: backends) { cluster in
            let old = String("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz".prefix(42)) + "A="
            let new = String(old.dropLast(2).reversed()) + "A="
            let file = try cluster.write("cluster.key", "\(old)\n\(new)\n")
            let node = try await cluster.start("sealed", keys: "key_file: \(file)")
            func keyID() async throws -> String {
                let text = try await node.admin("/v1/status").text
                #expect(text.contains(#""insecure":false"#))
                return String(text.split(separator: "\"key_id\":\"").dropFirst().first?.prefix { $0 != "\"" } ?? "")
            }
            let before = try await keyID()
            #expect(before.count == 8 && before.allSatisfy(\.isHexDigit))
            #expect(!old.contains(before))
            _ = try cluster.write("cluster.key", "\(new)\n\(old)\n")
            await node.reloadUnchanged()
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try await keyID() == before, .now < deadline {}
            #expect(try await keyID() != before)
        }
    }

    @Test("Prometheus metrics report members, gossip traffic and view age")
    func metrics() async throws {
        let backends = [try Backend.responding()]
        try await withCluster(pools: self.pools(backends), stopping: backends) { cluster in
            let one = try await cluster.start("one")
            let two = try await cluster.start("two")
            try await one.untilAlive("one", "two")
            try await one.until(#"apus_cluster_members{state="alive"}"#, is: 2)
            #expect(try await one.put("/v1/pools/main/backends/b0", #"{"weight": 7}"#).status == 200)
            try await two.until("apus_cluster_overrides", is: 1)
            let families = try ParsedMetrics(try await one.admin("/metrics").text).families
            let types = families.filter { $0.key.hasPrefix("apus_cluster_") }.mapValues(\.type)
            #expect(
                types == [
                    "apus_cluster_alone": "gauge", "apus_cluster_members": "gauge",
                    "apus_cluster_missing_seeds": "gauge", "apus_cluster_blocked_members": "gauge",
                    "apus_cluster_view_age_seconds": "gauge",
                    "apus_cluster_packets_total": "counter", "apus_cluster_bytes_total": "counter",
                    "apus_cluster_overrides": "gauge",
                ]
            )
            func value(_ series: String) -> Double? {
                families[String(series.prefix { $0 != "{" })]?.samples[series]
            }
            for (state, count) in ["alive": 2.0, "suspect": 0, "dead": 0, "left": 0] {
                #expect(value("apus_cluster_members{state=\"\(state)\"}") == count)
            }
            let age = try #require(value(#"apus_cluster_view_age_seconds{member="two"}"#))
            #expect(age >= 0 && age < 5)
            #expect(value(#"apus_cluster_view_age_seconds{member="one"}"#) == nil)
            for (direction, outcome) in [("in", "taken"), ("out", "sent")] {
                let labels = "{direction=\"\(direction)\",transport=\"udp\",outcome=\"\(outcome)\"}"
                let packets = try #require(value("apus_cluster_packets_total\(labels)"))
                let bytes = try #require(value("apus_cluster_bytes_total\(labels)"))
                // No packet is empty or exceeds the maximum size.
                #expect(packets > 0 && bytes > packets * 20 && bytes <= packets * 1_200)
            }
            // Every error series exists from the start, so that increases are visible.
            for failure in ["foreign", "unknown_key", "bad_seal", "replayed", "oversized", "malformed", "unsealed"] {
                for transport in ["udp", "tcp"] {
                    let labels = "{direction=\"in\",transport=\"\(transport)\",outcome=\"\(failure)\"}"
                    #expect(value("apus_cluster_packets_total\(labels)") == 0)
                }
            }
            // Counters never decrease.
            let later = try ParsedMetrics(try await one.admin("/metrics").text).families
            for family in families.values where family.type == "counter" {
                for (series, before) in family.samples {
                    #expect((later.values.lazy.compactMap { $0.samples[series] }.first ?? -1) >= before)
                }
            }
            await two.beginShutdown()
            try two.untilEnded()
            try await one.until(#"apus_cluster_members{state="left"}"#, is: 1)
            let last = try ParsedMetrics(try await one.admin("/metrics").text).families
            #expect(last["apus_cluster_view_age_seconds"] == nil)
        }
    }
}
