import ApusConfiguration
import Base
import TestSupport
import TestTraits
import Testing

@testable import Harness

/// Backends discovered at runtime through DNS and files.
@Suite("Backend discovery", .sockets)
struct DiscoveredBackendTests {
    /// Two backends on the same port of different addresses, which respond with their names.
    private struct Pair {
        let one: Backend
        let two: Backend
        let secondHost = unusedLoopbackAddress()
        var port: Int { one.port }

        init() throws {
            one = try Backend.responding(RawResponse.ok("one"))
            two = try Backend.responding(RawResponse.ok("two"), at: .ip(secondHost, port: one.port))
        }
    }

    /// Runs a node with these `backends` of its only pool.
    private func serveFound(
        _ backends: String,
        hosts: HostsFile = HostsFile(text: ""),
        stopping pair: Pair,
        _ body: (RunningNode) async throws -> Void
    ) async throws {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", pool: main}}
            pools: {main: {backends: \(backends)}}
            admin: {address: "127.0.0.1:0"}
            resolver: {interval: {min: 100ms}, hold: {empty: 0s}}
            """
        try await serve(yaml: yaml, stopping: [pair.one, pair.two], hosts: hosts, body)
    }

    /// Sends requests until exactly these backends respond, each at least once in four requests.
    ///
    /// `isServed` requires every request to succeed meanwhile.
    private func until(_ names: Set<String>, response node: RunningNode, isServed: Bool = true) throws {
        let end = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while true {
            let responses = try (0..<4).map { _ in try node.get() }
            #expect(!isServed || responses.allSatisfy { $0.status == 200 })
            if Set(responses.map(\.text)) == names { return }
            if ContinuousClock.now > end { throw WireError.hang("waiting for \(names)") }
        }
    }

    @Test("each address of a name becomes a separate backend")
    func addresses() async throws {
        let pair = try Pair()
        let hosts = HostsFile(text: "127.0.0.1 app\n\(pair.secondHost) app\n")
        try await serveFound("[\"app:\(pair.port)\"]", hosts: hosts, stopping: pair) { node async throws in
            for _ in 0..<10 { #expect(try node.get().status == 200) }
            for host in ["127.0.0.1", pair.secondHost] {
                let labels = "{pool=\"main\",backend=\"\(host):\(pair.port)\"}"
                #expect(try await node.metric("apus_backend_requests_total\(labels)") == 5)
            }
            let source = "{pool=\"main\",kind=\"host\",name=\"app\"}"
            #expect(try await node.metric("apus_source_entries\(source)") == 2)
            #expect(try await node.metric("apus_source_current\(source)") == 1)
        }
    }

    @Test("traffic follows DNS changes without failed requests")
    func moves() async throws {
        let pair = try Pair()
        let hosts = HostsFile(text: "127.0.0.1 app\n")
        try await serveFound("[\"app:\(pair.port)\"]", hosts: hosts, stopping: pair) { node async throws in
            try until(["one"], response: node)
            hosts.set("\(pair.secondHost) app\n")
            try until(["two"], response: node)
            hosts.set("127.0.0.1 app\n\(pair.secondHost) app\n")
            try until(["one", "two"], response: node)
            hosts.set("127.0.0.1 app\n")
            try until(["one"], response: node)
        }
    }

    @Test(
        "a name without addresses has no backend in responses, reports or metrics",
        arguments: [false, true]
    )
    func vanishes(hasTwoAddresses: Bool) async throws {
        let pair = try Pair()
        let text = "127.0.0.1 app\n" + (hasTwoAddresses ? "\(pair.secondHost) app\n" : "")
        let hosts = HostsFile(text: text)
        try await serveFound("[\"app:\(pair.port)\"]", hosts: hosts, stopping: pair) { node async throws in
            #expect(try node.get().status == 200)
            hosts.set("")
            let end = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while true {
                let report = try await node.admin("/v1/pools").text
                if report.contains(#""down":{"reason":"its host name has no address""#) { break }
                if ContinuousClock.now > end { throw WireError.hang("waiting for a reason in \(report)") }
            }
            #expect(try node.get().status == 503)
            let metrics = try await node.admin("/metrics").text
            #expect(metrics.contains("apus_backend_up{pool=\"main\",backend=\"app:\(pair.port)\"} 0"))
            hosts.set(text)
            try until(hasTwoAddresses ? ["one", "two"] : ["one"], response: node, isServed: false)
        }
    }

    @Test("an override of an entry applies to all its addresses, including later ones")
    func overrides() async throws {
        let pair = try Pair()
        let hosts = HostsFile(text: "127.0.0.1 app\n127.0.0.3 app\n")
        let backends = "[\"app:\(pair.port)\", {address: \"spare:\(pair.port)\"}]"
        try await serveFound(backends, hosts: hosts, stopping: pair) { node async throws in
            let response = try await node.put("/v1/pools/main/backends/app:\(pair.port)", #"{"drain": true}"#)
            #expect(response.status == 200)
            #expect(response.text.contains(#""name":"app:\#(pair.port)""#))
            hosts.set("127.0.0.1 app\n127.0.0.4 app\n\(pair.secondHost) spare\n")
            try await node.until("apus_source_entries{pool=\"main\",kind=\"host\",name=\"spare\"}", is: 1)
            for host in ["127.0.0.1", "127.0.0.4"] {
                let labels = "{pool=\"main\",backend=\"\(host):\(pair.port)\"}"
                try await node.until("apus_backend_up\(labels)", is: 0)
            }
            // The pool has no other backend until this one is applied, shortly after it resolves.
            try until(["two"], response: node, isServed: false)
        }
    }

    @Test("backends are discovered through SRV records")
    func services() async throws {
        let pair = try Pair()
        let hosts = HostsFile(text: "127.0.0.1 a\n\(pair.secondHost) b\nSRV _http._tcp.app 10 1 \(pair.port) a\n")
        try await serveFound("{srv: _http._tcp.app}", hosts: hosts, stopping: pair) { node async throws in
            try until(["one"], response: node)
            hosts.set("127.0.0.1 a\n\(pair.secondHost) b\nSRV _http._tcp.app 10 1 \(pair.port) b\n")
            try until(["two"], response: node)
        }
    }

    @Test("file changes apply, and an invalid file is only reported")
    func file() async throws {
        let pair = try Pair()
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        // A node runs without the file, too.
        try await serveFound("{file: \(directory.path)/list}", stopping: pair) { node async throws in
            #expect(try node.get().status == 503)
            _ = try directory.write("list", "- \(pair.one.address)\n")
            let source = "{pool=\"main\",kind=\"file\",name=\"\(directory.path)/list\"}"
            try await node.until("apus_backend_up{pool=\"main\",backend=\"\(pair.one.address)\"}", is: 1)
            try until(["one"], response: node)
            _ = try directory.write("list", #"[{"targets": ["127.0.0."#)
            try await node.until("apus_source_current\(source)", is: 0)
            try until(["one"], response: node)
            let report = try await node.admin("/v1/pools").text
            #expect(report.contains(#""error":"\#(directory.path)/list:1:15: error: not valid YAML"#), "got \(report)")
            _ = try directory.write("list", #"[{"targets": ["\#(pair.two.address)"], "labels": {}}]"#)
            try until(["two"], response: node)
        }
    }

    @Test("a reload changes the backend source, unless it is rejected")
    func reload() async throws {
        let pair = try Pair()
        let hosts = HostsFile(text: "127.0.0.1 app\n\(pair.secondHost) other\n")
        try await serveFound("[\"app:\(pair.port)\"]", hosts: hosts, stopping: pair) { node async throws in
            func yaml(_ host: String, _ listener: String) -> String {
                """
                listeners: {web: {address: "\(listener)", pool: main}}
                pools: {main: {backends: ["\(host):\(pair.port)"]}}
                admin: {address: "127.0.0.1:0"}
                """
            }
            // This address is in use.
            try await node.reload(yaml("other", pair.one.address))
            for _ in 0..<3 { #expect(try node.get().text == "one") }
            try await node.reload(yaml("other", "127.0.0.1:0"))
            #expect(try node.get().text == "two")
        }
    }
}
