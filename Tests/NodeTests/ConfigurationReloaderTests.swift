import Node
import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Reload", .sockets)
struct ConfigurationReloaderTests {
    private func yaml(_ backends: [String], listener: String = "", pool: String = "algorithm: round_robin") -> String {
        """
        listeners:
          web: {address: "127.0.0.1:0", pool: main}
          \(listener)
        admin: {address: "127.0.0.1:0"}
        pools:
          main:
            backends: [\(backends.map { "\"\($0)\"" }.joined(separator: ", "))]
            \(pool)
        """
    }

    @Test("connections stay open, and their next request uses the new configuration")
    func connectionsStay() async throws {
        let (old, new) = (try Backend.responding(RawResponse.ok("old")), try Backend.responding(RawResponse.ok("new")))
        try await serve(yaml: yaml([old.address]), stopping: [old, new]) { node in
            let client = try node.client()
            #expect(try client.get().text == "old")
            try await node.reload(yaml([new.address]))
            #expect(try client.get().text == "new")
            #expect(try node.get().text == "new")
        }
    }

    @Test("the file is read off the event loops, however the reload is triggered")
    func reading() async throws {
        let backend = try Backend.responding()
        try await serve(yaml: yaml([backend.address]), stopping: [backend]) { node in
            #expect(node.didReadOnBlockingThread.now == nil)
            await node.reloadUnchanged()
            #expect(node.didReadOnBlockingThread.now == true)
            node.didReadOnBlockingThread.update { $0 = nil }
            let response = try await node.postReload()
            #expect(response.status == 200)
            #expect(node.didReadOnBlockingThread.now == true)
        }
    }

    @Test("if a listener changes protocol, its connections close after their next response")
    func otherProtocol() async throws {
        let backend = try Backend.responding()
        try await serve(yaml: yaml([backend.address]), stopping: [backend]) { node in
            let client = try node.client()
            #expect(try client.get().status == 200)
            let streams = yaml([backend.address]).replacing("pool: main}", with: "pool: main, protocol: tcp}")
            try await node.reload(streams)
            #expect(try client.get()["connection"] == "close")
            #expect(try client.hasEnded())
            #expect(try node.get().status == 200)
        }
    }

    @Test("an in-flight request completes on its original backend, which still counts it")
    func exchangesEnd() async throws {
        let latch = ThreadLatch()
        let slow = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok("late"))
            }
        }
        let other = try Backend.responding(RawResponse.ok("other"))
        try await serve(yaml: yaml([slow.address]), stopping: [slow, other]) { node in
            let client = try node.client()
            try client.send(Request.get("/"))
            while slow.requests.isEmpty { await Task.yield() }
            try await node.reload(yaml([slow.address, other.address], pool: "algorithm: least_connections"))
            #expect(try await node.admin("/v1/pools").text.contains(#""in_flight":{"cluster":1,"local":1}"#))
            for _ in 0..<5 { #expect(try node.get().text == "other") }
            latch.open()
            #expect(try client.response().text == "late")
        }
    }

    @Test("a queued request keeps waiting in the reloaded pool")
    func waitingMoves() async throws {
        let latch = ThreadLatch()
        let full = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok("late"))
            }
        }
        let spare = try Backend.responding(RawResponse.ok("room"))
        func limited(_ more: String) -> String {
            """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            admin: {address: "127.0.0.1:0"}
            pools:
              main: {backends: [{address: "\(full.address)", max_connections: 1}\(more)], queue: {timeout: 20s}}
            """
        }
        try await serve(yaml: limited(""), stopping: [full, spare]) { node in
            let first = try node.client()
            try first.send(Request.get("/"))
            while full.requests.isEmpty { await Task.yield() }
            let second = try node.client()
            try second.send(Request.get("/"))
            try await node.until(#"apus_pool_waiting{pool="main"}"#, is: 1)
            try await node.reload(limited(", \"\(spare.address)\""))
            #expect(try second.response().text == "room")
            latch.open()
            #expect(try first.response().text == "late")
        }
    }

    @Test("capacity freed by a request from before a reload goes to those queued after it")
    func capacityFreedAcrossReload() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok())
            }
        }
        let limit = "max_connections: 1\n    queue: {timeout: 20s}"
        try await serve(yaml: yaml([backend.address], pool: limit), stopping: [backend]) { node in
            let first = try node.client()
            try first.send(Request.get("/"))
            try backend.record.wait("a request") { $0.requests.count == 1 }
            let second = try node.client()
            try second.send(Request.get("/"))
            try await node.until(#"apus_pool_waiting{pool="main"}"#, is: 1)
            try await node.reload(yaml([backend.address], pool: "\(limit)\n    keepalive: 7"))
            latch.open()
            for client in [first, second] { #expect(try client.response().status == 200) }
        }
    }

    @Test("a removed listener's connections get one more response from their original pools")
    func removedListener() async throws {
        let (first, second) = (
            try Backend.responding(RawResponse.ok("first")), try Backend.responding(RawResponse.ok("second"))
        )
        let before = """
            listeners:
              web: {address: "127.0.0.1:0", pool: alpha}
              gone:
                address: "127.0.0.1:0"
                routes: [{match: {path: /kept}, pool: alpha}, {mirror: {pool: alpha}, pool: zeta}]
            pools:
              zeta: {backends: ["\(second.address)"]}
              alpha: {backends: ["\(first.address)"]}
            """
        let after = """
            listeners:
              web: {address: "127.0.0.1:0", pool: alpha}
            pools:
              alpha: {backends: ["\(first.address)"], keepalive: 7}
            """
        try await serve(yaml: before, stopping: [first, second]) { node in
            let clients = try (0..<3).map { _ in try Client(node.endpoint("gone")) }
            let texts = try [clients[0].get("/kept"), clients[1].get("/x"), clients[2].get("/kept")].map(\.text)
            #expect(texts == ["first", "second", "first"])
            try await node.reload(after)
            try await node.reload(after)
            for (client, (path, text)) in zip(clients, [("/kept", "first"), ("/x", "second"), ("/x", "second")]) {
                let response = try client.get(path)
                #expect(response.text == text && response["connection"] == "close")
                #expect(try client.hasEnded())
            }
            #expect(try node.get().text == "first")
        }
    }

    @Test("a backend that stays keeps its health, and is used without a new check")
    func healthStays() async throws {
        let backend = try Backend.responding()
        let check = "health_check: {path: /health, interval: 30s, timeout: 60s}"
        try await serve(yaml: yaml([backend.address], pool: check), stopping: [backend]) { node in
            try await node.untilReady()
            #expect(try node.get().status == 200)
            try await node.reload(yaml([backend.address], pool: "\(check)\n    keepalive: 1"))
            #expect(try node.get().status == 200)
        }
    }

    @Test("listeners can be added and removed")
    func listeners() async throws {
        let backend = try Backend.responding()
        try await serve(yaml: yaml([backend.address]), stopping: [backend]) { node in
            // A dedicated address, so that no other test takes the port of the closed listener.
            let host = unusedLoopbackAddress()
            try await node.reload(yaml([backend.address], listener: "more: {address: \"\(host):0\", pool: main}"))
            let more = node.endpoint("more")
            #expect(try Client(more).get().status == 200)
            #expect(try node.get().status == 200)
            try await node.reload(yaml([backend.address]))
            #expect(try unlessClosed { try Client(more).get().status } == nil)
            #expect(try node.get().status == 200)
        }
    }

    @Test("a failed reload changes nothing")
    func wholeOrNotAtAll() async throws {
        let (old, new) = (try Backend.responding(RawResponse.ok("old")), try Backend.responding(RawResponse.ok("new")))
        try await serve(yaml: yaml([old.address]), stopping: [old, new]) { node in
            try await node.reload(nil)
            #expect(try node.get().text == "old")
            // The directory does not exist, so the listener cannot be opened.
            try await node.reload(
                yaml([new.address], listener: "bad: {address: \"unix:/nonexistent/bad.sock\", pool: main}")
            )
            #expect(try node.get().text == "old")
            #expect(node.node.listeners.count == 1)
            // This key requires a restart.
            try await node.reload(yaml([new.address]) + "\nnode: {name: other, threads: 1}")
            #expect(try node.get().text == "old")
            try await node.reload(yaml([new.address]))
            #expect(try node.get().text == "new")
        }
    }

    @Test("the admin API reloads like SIGHUP and returns the errors")
    func overAdmin() async throws {
        let (old, new) = (try Backend.responding(RawResponse.ok("old")), try Backend.responding(RawResponse.ok("new")))
        try await serve(yaml: yaml([old.address]), stopping: [old, new]) { node in
            try node.setFile(nil)
            let bad = try await node.postReload()
            #expect(bad.status == 422)
            #expect(bad.text.contains(#""reasons":["test.yaml:1:1: error: bad"]"#))
            let fixedKeys = "node: {name: other, threads: 1}\nhealth: {address: unix:/nonexistent}"
            try node.setFile(yaml([new.address]) + "\n" + fixedKeys)
            let fixed = try await node.postReload()
            #expect(fixed.status == 422)
            let keys = ["node", "health"].map { "\"error: \($0): cannot change in a running node; restart the node\"" }
            #expect(fixed.text.contains("\"reasons\":[\(keys.joined(separator: ","))]"))
            try node.setFile(
                yaml([new.address], listener: "bad: {address: \"unix:/nonexistent/bad.sock\", pool: main}")
            )
            let unopened = try await node.postReload()
            #expect(unopened.status == 422)
            #expect(unopened.text.contains("cannot listen on unix:/nonexistent/bad.sock"))
            #expect(try node.get().text == "old")
            try node.setFile(yaml([new.address]))
            let good = try await node.postReload()
            #expect(good.status == 200)
            #expect(good.text.contains(#""name":"test-node""#))
            #expect(try node.get().text == "new")
        }
    }

    @Test("concurrent reloads are serialized")
    func severalAtATime() async throws {
        let (old, new) = (try Backend.responding(RawResponse.ok("old")), try Backend.responding(RawResponse.ok("new")))
        try await serve(yaml: yaml([old.address]), stopping: [old, new]) { node in
            try node.setFile(yaml([new.address]))
            try await withThrowingTaskGroup(of: Int.self) { group in
                for _ in 0..<8 { group.addTask { try await node.postReload().status } }
                for try await status in group { #expect(status == 200) }
            }
            #expect(try node.get().text == "new")
        }
    }

    @Test("a reload during shutdown is rejected, since it would reopen listeners")
    func notWhileEnding() async throws {
        let latch = ThreadLatch()
        let slow = try Backend { connection in
            while try connection.request() != nil {
                try latch.wait()
                try connection.send(RawResponse.ok("late"))
            }
        }
        try await serve(yaml: yaml([slow.address]), stopping: [slow]) { node in
            let client = try node.client()
            try client.send(Request.get("/"))
            while slow.requests.isEmpty { await Task.yield() }
            // A node accepts clients shortly before it is ready, which must not be mistaken for its shutdown.
            try await node.untilReady()
            let end = Task { await node.beginShutdown() }
            while try await node.admin("/readyz").status == 200 { await Task.yield() }
            try node.setFile(yaml([slow.address]))
            let response = try await node.postReload()
            #expect(response.status == 503)
            #expect(response.text.contains("the node is shutting down"))
            latch.open()
            #expect(try client.response().text == "late")
            await end.value
        }
    }

    @Test("counters survive a reload")
    func countersGoOn() async throws {
        let (kept, new) = (try Backend.responding(), try Backend.responding())
        try await serve(yaml: yaml([kept.address]), stopping: [kept, new]) { node in
            for _ in 0..<5 { _ = try node.get() }
            try await node.reload(yaml([new.address, kept.address]))
            let requests = #"apus_backend_requests_total{pool="main",backend="\#(kept.address)"}"#
            #expect(try await node.metric(requests) == 5)
            #expect(try await node.metric(#"apus_requests_total{pool="main",code="200"}"#) == 5)
        }
    }
}
