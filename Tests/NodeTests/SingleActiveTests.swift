import FoundationEssentials
import TestTraits
import Testing

@testable import Harness

@Suite("One active backend", .sockets)
struct SingleActiveTests {
    private static let keys = "single_active: true, health_check: {type: tcp, timeout: 60s, interval: 60s}"

    private func list(_ backends: [Backend]) -> [String] {
        zip(["a", "b"], backends).map { "{name: \($0), address: '\($1.address)'}" }
    }

    private func metric(_ backend: String, _ reason: String) -> String {
        "apus_pool_active_backend{pool=\"main\",backend=\"\(backend)\",reason=\"\(reason)\"}"
    }

    @Test func new_clients_wait_for_old_sessions_and_a_reload_keeps_the_choice() async throws {
        let backends = try ["a", "b"].map { try Backend.lineEcho($0) }
        let yaml = streamYAML(list(backends), pool: "\(Self.keys), queue: {timeout: 60s}")
        try await serve(yaml: yaml, stopping: backends) { node async throws in
            let old = try node.client()
            #expect(try old.line() == "a")
            _ = try await node.put("/v1/pools/main/backends/a", #"{"drain": true}"#)
            try await node.until(metric("a", "initial"), is: 0)
            let new = try node.client()
            try await node.until(#"apus_pool_waiting{pool="main"}"#, is: 1)
            #expect(try old.exchangeLine("x") == "a: x")
            old.close()
            #expect(try new.line() == "b")
            _ = try await node.put("/v1/pools/main/backends/a", #"{"drain": false}"#)
            try await node.reload(streamYAML(list(backends), pool: Self.keys))
            #expect(try node.client().line() == "b")
            #expect(try new.exchangeLine("x") == "b: x")
        }
    }

    @Test func a_backend_that_is_not_active_says_why() async throws {
        let backends = try ["a", "b"].map { try Backend.lineEcho($0) }
        let keys = "\(Self.keys), queue: {timeout: 60s}"
        try await serve(yaml: streamYAML(list(backends), pool: keys), stopping: backends) { node async throws in
            func until(_ reasons: [String]) async throws {
                let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
                while true {
                    let parts = try await node.admin("/v1/pools").text.split(separator: #""idle_reason":""#)
                    if parts.dropFirst().map({ String($0.prefix { $0 != "\"" }) }) == reasons { return }
                    if .now > deadline { throw WireError.hang("waiting for the reasons \(reasons)") }
                }
            }
            let old = try node.client()
            #expect(try old.line() == "a")
            try await until(["standby"])
            // The switch waits for the open session.
            _ = try await node.put("/v1/pools/main/backends/a", #"{"drain": true}"#)
            try await until(["drained", "no_active_backend"])
            old.close()
            try await until(["drained"])
        }
    }

    @Test func a_removed_backend_loses_its_sessions() async throws {
        let backends = try ["a", "b"].map { try Backend.lineEcho($0) }
        let keys = "\(Self.keys), queue: {timeout: 60s}"
        try await serve(yaml: streamYAML(list(backends), pool: keys), stopping: backends) { node async throws in
            let old = try node.client()
            #expect(try old.line() == "a")
            try await node.reload(streamYAML([list(backends)[1]], pool: "\(keys), drain_deadline: 0s"))
            #expect(try old.isReset())
            #expect(try node.client().line() == "b")
            try await node.until(metric("b", "removed"), is: 1)
        }
    }

    @Test(arguments: ["main", "orders"]) func sessions_survive_a_rename_but_not_the_next_switch(pool: String)
        async throws
    {
        let backends = try ["a", "b"].map { try Backend.lineEcho($0) }
        let keys = "\(Self.keys), queue: {timeout: 60s}, drain_deadline: 0s"
        try await serve(yaml: streamYAML(list(backends), pool: keys), stopping: backends) { node async throws in
            let old = try node.client()
            #expect(try old.line() == "a")
            // The servers swap their names and their order.
            try await node.reload(streamYAML(list(backends.reversed()), pool: keys).replacing("main", with: pool))
            let more = try [node.client(), node.client()]
            #expect(try more.map { try $0.line() } == ["a", "a"])
            try await node.until("apus_backend_in_flight{pool=\"\(pool)\",backend=\"b\"}", is: 3)
            #expect(try old.exchangeLine("x") == "a: x")
            for client in more { client.close() }
            _ = try await node.put("/v1/pools/\(pool)/backends/b", #"{"drain": true}"#)
            #expect(try old.isReset())
            #expect(try node.client().line() == "b")
        }
    }

    @Test func a_node_that_misses_a_saved_host_and_most_servers_stops_and_says_why() async throws {
        let backends = try [Backend.lineEcho("a"), Backend.refusing(), Backend.refusing()]
        let servers = zip(["a", "b", "c"], backends).map { "{name: \($0), address: '\($1.address)'}" }
        let keys = "single_active: true, health_check: {type: tcp, interval: 100ms}, queue: {timeout: 60s}"
        let pools = "pools: {main: {\(keys), backends: [\(servers.joined(separator: ", "))]}}"
        let lost = #"apus_pool_quorum_lost{pool="main"}"#
        try await withCluster(pools: pools, listener: "protocol: tcp", stopping: backends) { cluster async throws in
            let nodes = [try await cluster.start("one", host: "1"), try await cluster.start("two", host: "2")]
            for node in nodes { #expect(try node.client().line() == "a") }
            for node in nodes.reversed() {
                await node.beginShutdown()
                try node.untilEnded()
            }
            let log = try cluster.write("access.log", "")
            let two = try await cluster.start(
                "two",
                host: "2",
                keys: "insecure: true, join_timeout: 100ms",
                pools: "\(pools)\nlog: {access: '\(log)'}",
                waitsUntilReady: false
            )
            try await two.until(lost, is: 1)
            #expect(try await two.admin("/v1/pools").text.contains("only 0 of 1 hosts and 1 of 3 servers respond"))
            #expect((try? two.client().line()) == nil)
            // This host has left, so it has no vote and needs all servers that are not drained.
            for name in ["b", "c"] { _ = try await two.put("/v1/pools/main/backends/\(name)", #"{"drain": true}"#) }
            try await two.until(lost, is: 0)
            try await two.until(metric("a", "initial"), is: 1)
            #expect(try two.client().line() == "a")
            await two.beginShutdown()
            try two.untilEnded()
            let lines = try String(contentsOfFile: log, encoding: .utf8).split(separator: "\n")
            #expect(lines.map { $0.contains("respond for single_active.quorum") } == [true, false])
        }
    }

    @Test func a_saved_host_is_listed_and_named_and_can_be_forgotten() async throws {
        let backends = try [Backend.lineEcho("a"), Backend.refusing(), Backend.refusing()]
        let servers = zip(["a", "b", "c"], backends).map { "{name: \($0), address: '\($1.address)'}" }
        let keys = "single_active: true, health_check: {type: tcp, interval: 100ms}, queue: {timeout: 60s}"
        let pools = "pools: {main: {\(keys), backends: [\(servers.joined(separator: ", "))]}}"
        let lost = #"apus_pool_quorum_lost{pool="main"}"#
        try await withCluster(pools: pools, listener: "protocol: tcp", stopping: backends) { cluster async throws in
            let nodes = [try await cluster.start("one", host: "1"), try await cluster.start("two", host: "2")]
            for node in nodes { #expect(try node.client().line() == "a") }
            for node in nodes.reversed() {
                await node.beginShutdown()
                try node.untilEnded()
            }
            let two = try await cluster.start(
                "two",
                host: "2",
                keys: "insecure: true, join_timeout: 100ms",
                waitsUntilReady: false,
                hasSocket: true
            )
            try await two.until(lost, is: 1)
            #expect(try await two.members().map { "\($0.name) \($0.state)" } == ["two alive", "one dead"])
            #expect(try await two.admin("/v1/pools").text.contains("no response from host 1;"))
            let drain = try await two.put("/v1/pools/main/backends/c", #"{"drain": true}"#)
            #expect(drain.text.contains(#""one":"host 1 does not respond"#))

            _ = try await two.delete("/v1/members/one", over: cluster.adminSocket(of: "two"))
            #expect(try await two.members().map(\.name) == ["two"])
            try await two.until(lost, is: 0)
            try await two.until(metric("a", "initial"), is: 1)
            #expect(try two.client().line() == "a")
        }
    }

    @Test func a_joining_node_adopts_the_choice() async throws {
        let backends = try ["a", "b"].map { try Backend.responding(RawResponse.ok($0)) }
        let pools = "pools: {main: {\(Self.keys), backends: [\(list(backends).joined(separator: ", "))]}}"
        try await withCluster(pools: pools, stopping: backends) { cluster async throws in
            let one = try await cluster.start("one")
            try await one.until(metric("a", "initial"), is: 1)
            _ = try await one.put("/v1/pools/main/backends/a", #"{"drain": true}"#)
            try await one.until(metric("b", "drained"), is: 1)
            _ = try await one.put("/v1/pools/main/backends/a", #"{"drain": false}"#)
            let two = try await cluster.start("two")
            try await two.until(metric("b", "drained"), is: 1)
            #expect(try two.get().text == "b")
        }
    }
}
