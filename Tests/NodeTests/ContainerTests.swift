import Node
import TestTraits
import Testing

@testable import Harness

/// A node whose containers add pools and routes while it runs.
@Suite("Containers", .sockets) struct ContainerTests {
    private static let yaml = """
        listeners: {web: {address: "127.0.0.1:0"}}
        admin: {address: "127.0.0.1:0"}
        docker: {listener: web}
        """

    /// A container's configuration: a pool `app` and a route for a path.
    private func container(_ backend: Backend, path: String, pool: String = "") -> String {
        """
        pools: {app: {backends: ["\(backend.address)"]\(pool)}}
        listeners: {web: {routes: [{match: {path_prefix: \(path)}, pool: app}]}}
        """
    }

    /// Sends requests until one gets the given status.
    private func until(_ status: Int, _ path: String, _ client: Client) async throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while try client.exchange(Request.get(path)).status != status {
            if ContinuousClock.now > deadline { throw WireError.hang("waiting for \(path) to be answered \(status)") }
            try await Task.sleep(for: .milliseconds(2))
        }
    }

    @Test("container changes take effect on open connections")
    func changes() async throws {
        let (one, two) = (try Backend.responding(RawResponse.ok("one")), try Backend.responding(RawResponse.ok("two")))
        let containers = try FakeContainerSource()
        try await serve(yaml: Self.yaml, stopping: [one, two], containers: containers.watch) { node in
            let client = try node.client()
            #expect(try client.exchange(Request.get("/one")).status == 404)
            try containers.set(["one": container(one, path: "/one")])
            try await until(200, "/one", client)
            try containers.set(["one": container(one, path: "/one"), "two": container(two, path: "/two")])
            try await until(200, "/two", client)
            #expect(try client.exchange(Request.get("/one")).text == "one")
            try containers.set(["two": container(two, path: "/two")])
            try await until(404, "/one", client)
            #expect(try client.exchange(Request.get("/two")).text == "two")
        }
    }

    @Test("a container's new address updates its pool without replacing routes")
    func moves() async throws {
        let (old, new) = (try Backend.responding(RawResponse.ok("old")), try Backend.responding(RawResponse.ok("new")))
        let containers = try FakeContainerSource(["a": container(old, path: "/")])
        try await serve(yaml: Self.yaml, stopping: [old, new], containers: containers.watch) { node in
            let client = try node.client()
            try await until(200, "/", client)
            for _ in 0..<20 { #expect(try client.get().text == "old") }
            let before = try await routed(by: node)
            try containers.set(["a": container(new, path: "/")])
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try client.get().text != "new" {
                if ContinuousClock.now > deadline { throw WireError.hang("waiting for the new address") }
                try await Task.sleep(for: .milliseconds(2))
            }
            #expect(try await routed(by: node) > before)
        }
    }

    @Test("host routes keep their pools as other containers leave, and their counters while their index is unchanged")
    func hosts() async throws {
        let backends = try ["a", "b", "c", "wide"].map { try Backend.responding(RawResponse.ok($0)) }
        let parts = zip(backends, ["a.test, path_prefix: /own", "b.test", "c.test", "'*.test'"]).map { backend, host in
            container(backend, path: "/").replacing("path_prefix: /}", with: "host: \(host)}")
        }
        let containers = try FakeContainerSource(["a": parts[0], "b": parts[1], "c": parts[2], "wide": parts[3]])
        try await serve(yaml: Self.yaml, stopping: backends, containers: containers.watch) { node in
            let client = try node.client()
            func text(_ host: String, _ path: String = "/") throws -> String {
                try client.exchange("GET \(path) HTTP/1.1\r\nHost: \(host)\r\n\r\n").text
            }
            func waitForBody(_ wanted: String, by host: String) async throws {
                let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
                while try text(host) != wanted {
                    if ContinuousClock.now > deadline { throw WireError.hang("waiting for \(host) to say \(wanted)") }
                    try await Task.sleep(for: .milliseconds(2))
                }
            }
            try await waitForBody("wide", by: "a.test")
            #expect(try [text("A.Test.:80", "/own"), text("b.test"), text("c.test")] == ["a", "b", "c"])
            try containers.set(["a": parts[0], "b": parts[1], "none": "{}", "wide": parts[3]])
            try await waitForBody("wide", by: "c.test")
            #expect(try [text("a.test", "/own"), text("b.test")] == ["a", "b"])
            let lines = try await node.admin("/metrics").text.split(separator: "\n")
            #expect(lines.contains { $0.hasPrefix("apus_route_requests_total") && $0.hasSuffix(#"match="b.test"} 2"#) })
        }
    }

    @Test("hundreds of paths on one host keep their order and counters as other containers change")
    func manyPaths() async throws {
        let backends = try ["a", "b", "c", "d"].map { try Backend.responding(RawResponse.ok($0)) }
        let parts = zip(backends, ["/a", "/a/b", "/a/b/c", "/a/b/c/d"]).map { backend, path in
            let routes = (100..<250).map { "{match: {host: a.test, path_prefix: /\($0)\(path)}, pool: app}" }
            return """
                pools: {app: {backends: ["\(backend.address)"]}}
                listeners: {web: {routes: [\(routes.joined(separator: ", "))]}}
                """
        }
        let containers = try FakeContainerSource(["a": parts[0], "b": parts[1], "c": parts[2]])
        try await serve(yaml: Self.yaml, stopping: backends, containers: containers.watch) { node in
            let client = try node.client()
            func text(_ path: String) throws -> String {
                try client.exchange("GET \(path) HTTP/1.1\r\nHost: a.test\r\n\r\n").text
            }
            func expectAll(_ wanted: [String]) async throws {
                let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
                while try text("/100/a/b/c/d") != wanted[3] {
                    if ContinuousClock.now > deadline { throw WireError.hang("waiting for \(wanted)") }
                    try await Task.sleep(for: .milliseconds(2))
                }
                for number in 101..<250 {
                    #expect(try ["/a", "/a/b", "/a/b/c", "/a/b/c/d"].map { try text("/\(number)\($0)") } == wanted)
                }
            }
            try await expectAll(["a", "b", "c", "c"])
            try containers.set(["a": parts[0], "c": parts[2], "d": parts[3]])
            try await expectAll(["a", "a", "c", "d"])
            let lines = try await node.admin("/metrics").text.split(separator: "\n")
            #expect(lines.contains { $0.hasSuffix(#"route="150",match="a.test/249/a/b/c/d/*"} 1"#) })
            #expect(lines.contains { $0.hasSuffix(#"route="300",match="a.test/249/a/b/c/*"} 1"#) })
        }
    }

    /// The first route's request count since the routes were last replaced.
    private func routed(by node: RunningNode) async throws -> Int {
        let lines = try await node.admin("/metrics").text.split(separator: "\n")
        let line = lines.first { $0.hasPrefix(#"apus_route_requests_total{listener="web",route="1""#) }
        return line.flatMap { Int($0.split(separator: " ").last ?? "") } ?? 0
    }

    @Test("a new container is served while another's first health check is pending")
    func firstChecks() async throws {
        let (silent, good) = (try Backend { $0.waitForEnd() }, try Backend.responding())
        let unchecked = container(silent, path: "/silent", pool: ", health_check: {timeout: 10m}")
        let containers = try FakeContainerSource([:])
        try await serve(yaml: Self.yaml, stopping: [silent, good], containers: containers.watch) { node in
            let client = try node.client()
            try containers.set(["silent": unchecked])
            try silent.record.wait("a check") { $0.connections > 0 }
            try containers.set(["silent": unchecked, "good": container(good, path: "/good")])
            try await until(200, "/good", client)
            #expect(try await node.admin("/v1/pools").text.contains(#""state":"unchecked""#))
            let warning = "reload stopped waiting for the first health checks"
            #expect(!node.warnings.now.contains { $0.contains(warning) })

            // A reload of the file does wait for a pending check, and logs when it gives up.
            let pool = "{backends: [\"\(silent.address)\"], health_check: {timeout: 10m}}"
            try await node.reload(Self.yaml + "\npools: {slow: \(pool)}")
            #expect(node.warnings.now.contains { $0.contains(warning) })
        }
    }

    @Test("a container added while its key file was half-written is served once the file is complete")
    func brokenFile() async throws {
        let (backend, directory) = (try Backend.responding(), try PrivateDirectory())
        defer { directory.remove() }
        let yaml = Self.yaml + "\nnode: {threads: 1, state_directory: \(directory.path)}"
        let containers = try FakeContainerSource()
        try await serve(yaml: yaml, stopping: [backend], containers: containers.watch) { node in
            let key = String(repeating: "A", count: 42) + "E="
            // A damaged file that the node has never loaded would be replaced.
            let first = container(backend, path: "/b", pool: ", sticky: {cookie: {}}")
            try containers.set(["b": first])
            try await until(200, "/b", try node.client())
            _ = try directory.write("sticky.key", String(key.prefix(9)))
            try containers.set(["a": container(backend, path: "/a", pool: ", sticky: {cookie: {}}"), "b": first])
            try node.warnings.wait("the refusal") { $0.contains { $0.contains("will try again") } }
            _ = try directory.write("sticky.key", key + "\n")
            try await until(200, "/a", try node.client())
        }
    }

    /// A mock Docker engine that lists these containers and sends no events.
    private func engine(_ containers: String) throws -> Backend {
        try Backend { connection in
            while let request = try connection.request() {
                switch request.target.split(separator: "?").first {
                case "/_ping": try connection.send(RawResponse.ok("OK", "Api-Version: 1.44"))
                case "/v1.44/containers/json": try connection.send(RawResponse.ok(containers))
                case "/v1.44/events":
                    try connection.send(RawResponse.chunked)
                    connection.waitForEnd()
                default: try connection.send(RawResponse.status("404 Not Found"))
                }
            }
        }
    }

    @Test("valid container labels are served, and invalid ones are reported")
    func labels() async throws {
        let backend = try Backend.responding()
        let engine = try engine(
            """
            [{"Id": "1", "Names": ["/blog"], "State": "running", "Status": "Up 2 seconds", "Created": 1, "Labels": {
                "apus.route.match.path_prefix": "/blog", "apus.network": "own", "apus.pool.port": "\(backend.port)",
                "apus.pool.algorithm": "fair"
            }, "NetworkSettings": {"Networks": {"own": {"IPAddress": "127.0.0.1"}}}}]
            """
        )
        let yaml = Self.yaml.replacing("docker: {", with: "docker: {url: 'http://\(engine.address)', ")
        try await serve(yaml: yaml, stopping: [backend, engine], containers: Node.containerUpdates) { node in
            try await until(200, "/blog", try node.client())
            let pools = try await node.admin("/v1/pools").text
            #expect(pools.contains(#""name":"container@blog","origin":"container blog""#))
            #expect(pools.contains(#""origin":"container blog","text":"apus.pool.algorithm: must be round_robin, "#))
        }
    }

    @Test("a reload keeps the containers' configuration")
    func reload() async throws {
        let backend = try Backend.responding()
        let containers = try FakeContainerSource(["a": container(backend, path: "/a")])
        try await serve(yaml: Self.yaml, stopping: [backend], containers: containers.watch) { node in
            let client = try node.client()
            try await until(200, "/a", client)
            let yaml = Self.yaml.replacing(
                ":0\"}}",
                with: ":0\", routes: [{match: {path: /b}, respond: {status: 202}}]}}"
            )
            try await node.reload(yaml)
            #expect(try client.exchange(Request.get("/b")).status == 202)
            #expect(try client.exchange(Request.get("/a")).status == 200)
            try await node.reload(yaml.replacing("docker: {listener: web}", with: ""))
            #expect(try client.exchange(Request.get("/b")).status == 202)
            #expect(try client.exchange(Request.get("/a")).status == 404)
        }
    }

    @Test("an invalid container is reported once and returns 503, and the others are served")
    func errors() async throws {
        let backend = try Backend.responding()
        let bad = container(backend, path: "/bad", pool: ", algorithm: fair")
        let containers = try FakeContainerSource(["bad": bad])
        try await serve(yaml: Self.yaml, stopping: [backend], containers: containers.watch) { node in
            let client = try node.client()
            try await until(503, "/bad", client)
            try containers.set(["bad": bad, "good": container(backend, path: "/good")])
            try await until(200, "/good", client)
            #expect(try client.exchange(Request.get("/bad")).status == 503)
            #expect(node.warnings.now.count { $0.contains("container bad: error: pools.app.algorithm: must be ") } == 1)
            let reported = #""faults":[{"level":"error","origin":"container bad","text":"pools.app.algorithm: must be "#
            for path in ["/v1/pools", "/v1/cluster"] { #expect(try await node.admin(path).text.contains(reported)) }
        }
    }
}
