import TestTraits
import Testing

@testable import Harness

@Suite("Connection-based authentication such as NTLM", .sockets)
struct LoggedInConnectionTests {
    /// A backend that responds with the connection's authenticated user, or with 401.
    ///
    /// As in NTLM, a login takes two requests on one connection, and the second echoes that connection's challenge.
    private func backend(_ name: String = "a") throws -> Backend {
        try Backend { connection in
            var user = ""
            let number = "\(name)\(connection.index)"
            while let request = try connection.request() {
                let words = request["authorization"]?.split { " :".contains($0) } ?? []
                if words.last == "hello" {
                    user = ""
                    try connection.send(RawResponse.status("401 Unauthorized", "", "WWW-Authenticate: NTLM \(number)"))
                    continue
                }
                if words.count == 3, words[2] == number { user = String(words[1]) }
                let offer = "WWW-Authenticate: Negotiate\r\nWWW-Authenticate: NTLM"
                try connection.send(
                    user.isEmpty ? RawResponse.status("401 Unauthorized", "", offer) : RawResponse.ok(user)
                )
                if request.target == "/last" { return }
            }
        }
    }

    /// Sends both login requests and returns the response body, which is the user name on success.
    private func logIn(_ client: Client, as user: String) throws -> String {
        let challenge = try client.get("/", "Authorization: NTLM hello")["www-authenticate"] ?? ""
        return try client.get("/", "Authorization: NTLM \(user):\(challenge.dropFirst("NTLM ".count))").text
    }

    @Test("an upstream connection is pinned to its client from the challenge on, and closes with it")
    func notShared() async throws {
        let backend = try backend()
        try await serve(backend) { node in
            let (alice, bob) = (try node.client(), try node.client())
            for client in [alice, bob] { #expect(try client.get().status == 401) }
            #expect(try self.logIn(alice, as: "alice") == "alice")
            #expect(try self.logIn(bob, as: "bob") == "bob")
            for _ in 0..<2 {
                #expect(try alice.get().text == "alice")
                #expect(try bob.get().text == "bob")
            }
            #expect(backend.record.now.requests.map(\.connection) == [0, 1, 0, 0, 1, 1, 0, 1, 0, 1])
            #expect(try node.client().get().status == 401)
            alice.close()
            try backend.record.wait("the end of the connection of a client that has gone") { $0.ended.contains(0) }
            #expect(try bob.get().text == "bob")
        }
    }

    @Test("a client goes to the backend where it has logged in")
    func severalBackends() async throws {
        let (first, second) = (try backend("a"), try backend("b"))
        try await serve(first, second) { node in
            let (alice, bob) = (try node.client(), try node.client())
            #expect(try self.logIn(alice, as: "alice") == "alice")
            #expect(try self.logIn(bob, as: "bob") == "bob")
            for _ in 0..<3 {
                #expect(try alice.get().text == "alice")
                #expect(try bob.get().text == "bob")
            }
        }
    }

    @Test("a preemptive login also pins its connection, and others stay shared")
    func preemptiveLogin() async throws {
        let backend = try Backend.responding()
        try await serve(backend) { node in
            let clients = try (0..<3).map { _ in try node.client() }
            #expect(try clients[0].get().status == 200)
            #expect(try clients[1].get("/", "Authorization: Negotiate YII=").status == 200)
            for client in clients { #expect(try client.get().status == 200) }
            #expect(backend.record.now.requests.map(\.connection) == [0, 0, 1, 0, 1])
        }
    }

    @Test("per-request authentication schemes leave connections shared")
    func otherSchemes() async throws {
        let offer = "WWW-Authenticate: Basic realm=\"a\""
        let backend = try Backend.responding(RawResponse.status("401 Unauthorized", "", offer))
        try await serve(backend) { node in
            let clients = try (0..<2).map { _ in try node.client() }
            for client in clients + clients {
                #expect(try client.get("/", "Authorization: Basic YTpi").status == 401)
            }
            #expect(backend.record.now.connections == 1)
        }
    }

    @Test("the login restarts if the backend closes its connection")
    func lostConnection() async throws {
        let backend = try backend()
        try await serve(backend) { node in
            let alice = try node.client()
            #expect(try self.logIn(alice, as: "alice") == "alice")
            #expect(try alice.get("/last").text == "alice")
            try backend.record.wait("the connection's end") { $0.ended == [0] }
            #expect(try alice.get().status == 401)
            #expect(try self.logIn(alice, as: "alice") == "alice")
            #expect(try alice.get().text == "alice")
        }
    }

    @Test("a reload that leaves the pool as it was keeps logins")
    func reload() async throws {
        let backend = try backend()
        func yaml(idle: String) -> String {
            """
            listeners:
              web: {address: "127.0.0.1:0", pool: main, timeouts: {idle: \(idle)}}
            pools:
              main: {backends: ["\(backend.address)"]}
            """
        }
        try await serve(yaml: yaml(idle: "4m"), stopping: [backend]) { node in
            let alice = try node.client()
            #expect(try self.logIn(alice, as: "alice") == "alice")
            try await node.reload(yaml(idle: "5m"))
            #expect(try alice.get().text == "alice")
        }
    }

    @Test("clients multiplexed by a trusted proxy get separate upstream connections")
    func severalClients() async throws {
        let backend = try Backend.responding()
        try await serve(backend, listener: "trusted_proxies: [127.0.0.0/8]") { node in
            let proxy = try node.client()
            let login = "Authorization: Negotiate YII="
            #expect(try proxy.get("/", "X-Forwarded-For: 192.0.2.1", login).status == 200)
            for address in ["192.0.2.2", "192.0.2.1"] {
                #expect(try proxy.get("/", "X-Forwarded-For: \(address)").status == 200)
            }
            #expect(backend.record.now.requests.map(\.connection) == [0, 1, 0])
        }
    }
}
