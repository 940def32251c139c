import FoundationEssentials
import TestTraits
import Testing

@testable import Harness

@Suite("Basic authentication", .sockets)
struct PasswordAccessTests {
    /// bcrypt hashes of `secret`, with the minimum and with a high cost.
    private static let quick = "$2y$04$YmmX6BT6Y7/tZMDtRZKmReF37tbHQBFlrtYLY9NMKKGu4NP6cpFji"
    private static let slow = "$2y$13$YG94lbXEsxIgsfs.xNHHWegif.fKB0Lq/lKitjqHym8CvkBepT3dm"

    private func credentials(_ user: String, _ password: String = "secret") -> String {
        "Authorization: Basic \(Data("\(user):\(password)".utf8).base64EncodedString())"
    }

    @Test("a valid password is accepted, and the backend gets the user name")
    func passwords() async throws {
        let backend = try Backend.responding()
        let routes = [
            "{match: {path: /open}, basic_auth: off, pool: main}",
            "{match: {path: /page}, respond: {body: secret}}",
            "{match: {path: /away}, redirect: {path: /}}",
            "{pool: main}",
        ]
        let listener =
            "basic_auth: {users: {alice: \"\(Self.quick)\"}, realm: 'the \"team\"', user_header: Remote-User}"
        try await serve(routes: routes, pools: ["main": backend], listener: listener) {
            (node: RunningNode) async throws in
            let client = try node.client()
            let forged = "Remote-User: root\r\nRemote_User: root"
            #expect(try client.get("/a", credentials("alice"), forged).status == 200)
            #expect(try client.get("/b", credentials("alice")).status == 200)
            for headers in ["X: y", credentials("alice", "Secret"), credentials("bob"), "Authorization: Bearer x"] {
                let response = try client.get("/c", headers)
                #expect(response.status == 401, "\(headers)")
                #expect(response.values("www-authenticate") == [#"Basic realm="the \"team\"", charset="UTF-8""#])
            }
            #expect(try client.get("/open", "Remote-User: x").status == 200)
            #expect(try client.get("/page").status == 401)
            #expect(try client.get("/page", credentials("alice")).text == "secret")
            #expect(try client.get("/away").status == 301)
        }
        #expect(backend.requests.map(\.target) == ["/a", "/b", "/open"])
        #expect(backend.requests.map { $0.values("remote-user") } == [["alice"], ["alice"], []])
        #expect(backend.requests[0].values("remote_user") == [])
    }

    @Test("a body sent during verification arrives intact, and pipelined requests stay in order")
    func bodies() async throws {
        let route = "{basic_auth: {users: {alice: \"\(Self.quick)\"}}, pool: main}"
        let body = String(repeating: "0123456789", count: 50_000)
        for pool in ["", "request_buffering: true"] {
            let backend = try Backend.responding()
            try await serve(routes: [route], pools: ["main": backend], pool: pool) { (node: RunningNode) async throws in
                let client = try node.client()
                try client.send(
                    "POST /a HTTP/1.1\r\nHost: a\r\n\(self.credentials("alice"))\r\nContent-Length: \(body.utf8.count)\r\n\r\n"
                        + body + Request.get("/b", self.credentials("alice")) + Request.get("/c")
                )
                #expect(try client.response().status == 200)
                #expect(try client.response().status == 200)
                #expect(try client.response().status == 401)
            }
            #expect(backend.requests.map(\.target) == ["/a", "/b"])
            #expect(backend.requests[0].text == body)
        }
    }

    @Test("a slow password check does not block other requests")
    func slow() async throws {
        let backend = try Backend.responding()
        let routes = [
            "{match: {path: /slow}, basic_auth: {users: {alice: \"\(Self.slow)\"}}, pool: main}", "{pool: main}",
        ]
        try await serve(
            yaml: """
                listeners:
                  web:
                    address: "127.0.0.1:0"
                    routes:
                      - \(routes[0])
                      - \(routes[1])
                pools: {main: {backends: ["\(backend.address)"]}}
                """,
            stopping: [backend]
        ) { node in
            let waiting = try node.client()
            try waiting.send(Request.get("/slow", self.credentials("alice")))
            // Once this later request completes, the node has received the slow one.
            #expect(try node.get("/other").status == 200)
            #expect(try waiting.response().status == 200)
        }
        #expect(backend.requests.map(\.target) == ["/other", "/slow"])
    }

    @Test("changes to the password file are picked up, also after a reload")
    func file() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let path = try directory.write("users", "alice:\(Self.quick)\n")
        let backend = try Backend.responding()
        let route = "{basic_auth: \(path), pool: main}"
        try await serve(routes: [route], pools: ["main": backend]) { (node: RunningNode) async throws in
            #expect(try node.exchange(Request.get("/", self.credentials("alice"))).status == 200)
            #expect(try node.exchange(Request.get("/", self.credentials("bob"))).status == 401)
            _ = try directory.write("users", "bob:\(Self.quick)\n")
            let deadline = ContinuousClock.now + .seconds(TestSocket.deadlineSeconds)
            while try node.exchange(Request.get("/", self.credentials("alice"))).status == 200, .now < deadline {
                try await Task.sleep(for: .milliseconds(20))
            }
            #expect(try node.exchange(Request.get("/", self.credentials("alice"))).status == 401)
            #expect(try node.exchange(Request.get("/", self.credentials("bob"))).status == 200)
        }
    }

    @Test("the access log has the reason and no secret")
    func log() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let backend = try Backend.responding()
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                pool: main
                basic_auth: {users: {alice: "\(Self.quick)"}}
            pools: {main: {backends: ["\(backend.address)"]}}
            log: {access: "\(directory.path)/access.log"}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            #expect(try node.exchange(Request.get("/", self.credentials("alice", "hunter2"))).status == 401)
            #expect(try node.get().status == 401)
            await node.beginShutdown()
            try node.untilEnded()
        }
        let text = try directory.text(of: "access.log")
        #expect(text.contains("\"reason\":\"unauthorized\",\"cause\":\"wrong password\""))
        #expect(text.contains("\"cause\":\"no credentials\""))
        #expect(!text.contains("hunter2") && !text.contains("Authorization"))
    }
}
