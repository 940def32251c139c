import TestTraits
import Testing

@testable import Harness

/// Backends that a node fetches from a URL while it runs.
@Suite("Backends from a URL", .sockets)
struct FetchedBackendTests {
    /// A list server with a replaceable response.
    ///
    /// It never responds if that is nil.
    private struct Lists {
        let response: Monitor<String?>
        let server: Backend

        init(_ first: String) throws {
            let response = Monitor<String?>(first)
            self.response = response
            self.server = try Backend { connection in
                while try connection.request() != nil {
                    if let response = response.now { try connection.send(response) } else { connection.waitForEnd() }
                }
            }
        }

        /// Replaces the response.
        func set(_ response: String?) { self.response.update { $0 = response } }
    }

    /// A list of backends.
    private func list(_ backends: Backend...) -> String {
        RawResponse.ok("[\(backends.map { "\"\($0.address)\"" }.joined(separator: ", "))]")
    }

    /// Sends requests until the given backend responds.
    ///
    /// `isServed` requires every request to succeed meanwhile. A starting node does not wait long for its lists.
    private func until(_ text: String, responses node: RunningNode, isServed: Bool = true) throws {
        let end = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
        while true {
            let response = try node.get()
            #expect(!isServed || response.status == 200)
            if response.text == text { return }
            if ContinuousClock.now > end { throw WireError.hang("waiting for \(text)") }
        }
    }

    private func yaml(_ source: String) -> String {
        """
        listeners: {web: {address: "127.0.0.1:0", pool: main}}
        pools: {main: {backends: {\(source)}}}
        admin: {address: "127.0.0.1:0"}
        """
    }

    @Test("list changes apply, and a failed fetch keeps the last list and is reported without secrets")
    func followed() async throws {
        let (one, two) = (try Backend.responding(RawResponse.ok("one")), try Backend.responding(RawResponse.ok("two")))
        let lists = try Lists(list(one))
        let source = """
            url: "http://\(lists.server.address)/web?key=s3cret", interval: 100ms, timeout: 200ms, max_size: 1KiB, \
            headers: {authorization: Bearer s3cret}
            """
        try await serve(yaml: yaml(source), stopping: [one, two, lists.server]) { node async throws in
            try until("one", responses: node, isServed: false)
            lists.set(list(two))
            try until("two", responses: node)
            let labels = "{pool=\"main\",kind=\"url\",name=\"http://\(lists.server.address)/web?key=...\"}"
            #expect(try await node.metric("apus_source_entries\(labels)") == 1)
            let errors: [(reply: String?, reason: String)] = [
                (RawResponse.status("503 Service Unavailable"), "returned status 503"),
                (RawResponse.ok("<h1>Sign in</h1>", "Content-Type: text/html"), "is an HTML page"),
                (
                    RawResponse.ok(String(repeating: "- 10.0.0.1:1\n", count: 100)),
                    "is longer than max_size, 1024 bytes"
                ),
                ("HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n[", "response timeout"), (nil, "response timeout"),
            ]
            for failure in errors {
                lists.set(failure.reply)
                try await node.until("apus_source_current\(labels)", is: 0)
                // On a busy machine, a fetch can time out before it sees the fault.
                let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
                var pools = try await node.admin("/v1/pools").text
                while !pools.contains(failure.reason), !pools.contains("s3cret"), ContinuousClock.now < deadline {
                    try await Task.sleep(for: .milliseconds(20))
                    pools = try await node.admin("/v1/pools").text
                }
                #expect(pools.contains(failure.reason) && !pools.contains("s3cret"), "\(pools)")
                try until("two", responses: node)
                lists.set(list(two))
                try await node.until("apus_source_current\(labels)", is: 1)
            }
            #expect(lists.server.requests[0].target == "/web?key=s3cret")
            #expect(lists.server.requests[0]["authorization"] == "Bearer s3cret")
            #expect(lists.server.requests[0]["accept-encoding"] == "identity")
        }
    }

    @Test("an HTTPS list server is verified with the pool TLS keys, and gets the node's client certificate")
    func secure() async throws {
        let testCA = try OpenSSLTestCA()
        defer { testCA.remove() }
        let backend = try Backend.responding(RawResponse.ok("one"))
        let lists = try NginxTLSBackend(
            try testCA.issue("lists", "DNS:lists.example"),
            """
            ssl_client_certificate \(testCA.certificate);
            ssl_verify_client on;
            location = /web { default_type application/json; return 200 '["\(backend.address)"]'; }
            """
        )
        defer { lists.stop() }
        let client = try testCA.issue("node", "DNS:node.example")
        let tls = "ca: \(testCA.certificate), certificate: \(client.certificate), key: \(client.key)"
        func source(_ keys: String) -> String { "url: \"https://\(lists.address)/web\", tls: {\(keys)}" }
        try await serve(yaml: yaml(source("\(tls), server_name: lists.example")), stopping: [backend]) { node in
            try until("one", responses: node, isServed: false)
            // The certificate is not valid for the server's IP address.
            try await node.reload("\n" + yaml(source(tls)))
            let labels = "{pool=\"main\",kind=\"url\",name=\"https://\(lists.address)/web\"}"
            try await node.until("apus_source_current\(labels)", is: 0)
            try until("one", responses: node)
        }
    }

    @Test("a node that starts while the URL is down gets the list from other members")
    func listFromMembers() async throws {
        let backend = try Backend.responding(RawResponse.ok("one"))
        let lists = try Lists(list(backend))
        let pools = "pools: {main: {backends: {url: \"http://\(lists.server.address)/web\", interval: 100ms}}}"
        try await withCluster(pools: pools, stopping: [backend, lists.server]) { cluster in
            let first = try await cluster.start("one")
            try until("one", responses: first, isServed: false)
            lists.server.stop()
            let second = try await cluster.start("two", waitsUntilReady: false)
            try await first.untilAlive("one", "two")
            let labels = "{pool=\"main\",kind=\"url\",name=\"http://\(lists.server.address)/web\"}"
            try await second.until("apus_source_entries\(labels)", is: 1)
            try await second.untilReady()
            // The pool receives the list a moment later.
            try until("one", responses: second, isServed: false)
            #expect(try await second.metric("apus_source_current\(labels)") == 0)
        }
    }
}
