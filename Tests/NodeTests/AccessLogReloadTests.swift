import TestTraits
import Testing

@testable import Harness

@Suite("Reloading the access log", .sockets)
struct AccessLogReloadTests {
    private func yaml(_ backend: Backend, _ log: String) -> String {
        """

        listeners: {web: {address: "127.0.0.1:0", pool: main}}
        pools: {main: {backends: ["\(backend.address)"]}}
        log: \(log)
        """
    }

    private func until(_ name: String, in directory: PrivateDirectory, contains text: String) async throws {
        let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while (try? directory.text(of: name).contains(text)) != true {
            guard ContinuousClock.now < deadline else { throw WireError.hang("waiting for \(text) in \(name)") }
            try await Task.sleep(for: .milliseconds(5))
        }
    }

    @Test("a reload changes path and format, and in-flight requests are logged with the old ones")
    func changes() async throws {
        let latch = ThreadLatch()
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/slow" { try latch.wait() }
                try connection.send(RawResponse.ok())
            }
        }
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let old = "{access: \"\(directory.path)/old\"}"
        func new(_ format: String, redact: Bool = true) -> String {
            "{access: {to: \"\(directory.path)/new\", format: \"\(format)\", redact: \(redact)}}"
        }
        try await serve(yaml: self.yaml(backend, old), stopping: [backend]) { node in
            let slow = try node.client()
            try slow.send(Request.get("/slow"))
            try backend.record.wait("the slow request") { $0.targets == ["/slow"] }
            try await node.reload(self.yaml(backend, new("${method} ${path} ${status} ${pool}")))
            #expect(try node.get("/quick").status == 200)
            try await self.until("new", in: directory, contains: "GET /quick 200 main\n")
            for (redact, line) in [(true, "/formed?key=REDACTED\n"), (false, "/formed?key=x\n")] {
                try await node.reload(self.yaml(backend, new("${target}", redact: redact)))
                #expect(try node.get("/formed?key=x").status == 200)
                try await self.until("new", in: directory, contains: line)
            }
            try await node.reload(self.yaml(backend, "{}"))
            #expect(try node.get("/unheard").status == 200)
            latch.open()
            #expect(try slow.response().status == 200)
            try await self.until("old", in: directory, contains: #""target":"/slow""#)
            await node.beginShutdown()
            slow.close()
            try node.untilEnded()
            #expect(try directory.text(of: "new") == "GET /quick 200 main\n/formed?key=REDACTED\n/formed?key=x\n")
            #expect(try directory.text(of: "old").split(separator: "\n").count == 1)
        }
    }

    @Test("an unopenable log fails a reload but not startup")
    func cannotBeOpened() async throws {
        let backend = try Backend.responding()
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let admin = "\nadmin: {address: \"127.0.0.1:0\"}"
        let missing = self.yaml(backend, "{access: \"\(directory.path)/missing/log\"}") + admin
        try await serve(yaml: missing, stopping: [backend]) { node in
            #expect(try node.get().status == 200)
            try await node.until("apus_access_log_failures_total", isAtLeast: 1)
            try node.setFile(self.yaml(backend, "{access: \"\(directory.path)/other/log\"}") + admin)
            let refused = try await node.postReload()
            #expect(refused.status == 422)
            #expect(refused.text.contains("log.access: cannot open \(directory.path)/other/log: No such file"))
            try node.setFile(self.yaml(backend, "{access: \"\(directory.path)/log\"}") + admin)
            #expect(try await node.postReload().status == 200)
            #expect(try node.get("/there").status == 200)
            try await self.until("log", in: directory, contains: #""target":"/there""#)
        }
    }
}
