import ApusConfiguration
import Base
import TestTraits
import Testing

@testable import Harness

@Suite("Sticky cookies set by the node", .sockets)
struct StickyCookieTests {
    @Test("a client with the cookie stays at its backend, on whatever connection")
    func stays() async throws {
        let sticky = try StickyBackends(3)
        try await serve(yaml: sticky.yaml("{cookie: {ttl: 1h}}"), stopping: sticky.backends) { node in
            for _ in 0..<3 {
                let first = try node.get()
                let cookie = try #require(first.cookie())
                for _ in 0..<4 {
                    let next = try node.client().get("/", "Cookie: a=1; \(cookie); b=2")
                    #expect(next.text == first.text)
                    // The cookie is set only once.
                    #expect(next["set-cookie"] == nil && next["cache-control"] == nil)
                }
            }
            #expect(try await node.sessions("new") == 3)
            #expect(try await node.sessions("kept") == 12)
        }
    }

    @Test("the cookie is hidden from scripts and backends, reveals no address, and is not shared by caches")
    func form() async throws {
        let sticky = try StickyBackends(2)
        // Use names that cannot appear in a signature by chance.
        let yaml = sticky.yaml("{cookie: {name: id, ttl: 1h}}").replacing("name: b", with: "name: backend-")
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            let response = try node.get()
            let line = try #require(response["set-cookie"])
            #expect(line.hasPrefix("id=") && line.hasSuffix("; Path=/; Max-Age=3600; HttpOnly; SameSite=Lax"))
            #expect(response["cache-control"] == "private")
            #expect(!line.contains("127.0.0.1") && !line.contains("backend"))
            let cookie = try #require(response.cookie("id"))
            _ = try node.client().get("/", "Cookie: \(cookie)\r\nCookie: x=1; \(cookie); id=forged; y=2")
            let requests = sticky.backends.flatMap(\.requests)
            #expect(requests.contains { $0.values("cookie") == ["x=1; y=2"] })
        }
    }

    @Test("a forged, truncated or foreign cookie is ignored and replaced")
    func forged() async throws {
        let sticky = try StickyBackends(1)
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes: [{match: {path: /other}, pool: other}, {pool: main}]
            admin: {address: "127.0.0.1:0"}
            pools:
              main: {backends: [\(sticky.list())], sticky: {cookie: {name: id}}}
              other: {backends: ["\(sticky.backends[0].address)"], sticky: {cookie: {name: id}}}
            """
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            let good = try #require(try node.get().cookie("id"))
            let foreign = try #require(try node.get("/other").cookie("id"))
            let bad = [
                "id=", "id=b0", String(good.dropLast()), good + "AA", foreign,
                "id=" + String(repeating: "A", count: 43),
            ]
            for cookie in bad {
                let response = try node.client().get("/", "Cookie: \(cookie)")
                #expect(response.status == 200 && response.cookie("id") != nil, "\(cookie)")
            }
            #expect(try await node.sessions("invalid") == bad.count)
            #expect(try node.client().get("/", "Cookie: \(good)").cookie("id") == nil)
            #expect(sticky.backends[0].requests.allSatisfy { $0["cookie"] == nil })
        }
    }

    @Test("the cookie is set for HEAD, but not on interim or local responses")
    func kinds() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                if request.target == "/interim" { try connection.send("HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\n") }
                try connection.send(
                    request.method == "HEAD" ? "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n" : RawResponse.ok()
                )
            }
        }
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                routes: [{match: {path: /none}, pool: none}, {pool: main}]
            pools:
              main: {backends: ["\(backend.address)"], sticky: {cookie: {}}}
              none: {backends: ["127.0.0.1:1"], sticky: {cookie: {}}}
            """
        try await serve(yaml: yaml, stopping: [backend]) { node in
            #expect(try node.exchange("HEAD / HTTP/1.1\r\nHost: a\r\n\r\n").cookie() != nil)
            let client = try node.client()
            let interim = try client.get("/interim")
            #expect(interim.status == 103 && interim["set-cookie"] == nil)
            #expect(try client.response().cookie() != nil)
            let own = try node.get("/none")
            #expect(own.status == 502 && own["set-cookie"] == nil)
            let framed = try node.exchange("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n")
            #expect(framed.cookie() != nil && framed.text == "ok")
        }
    }

    @Test("the cookie is Secure if a trusted proxy reports HTTPS")
    func secure() async throws {
        let sticky = try StickyBackends(1)
        let yaml = sticky.yaml("{cookie: {}}", listener: ", trusted_proxies: 127.0.0.2")
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            let proxy = try Client(node.endpoint, from: .ip("127.0.0.2", port: 0))
            let forwardedHeader = "X-Forwarded-Proto: HTTPS"
            #expect(try proxy.get("/", forwardedHeader)["set-cookie"]?.hasSuffix("; Secure") == true)
            #expect(try proxy.get("/", "X-Forwarded-Proto: http")["set-cookie"]?.contains("Secure") == false)
            #expect(try node.client().get("/", forwardedHeader)["set-cookie"]?.contains("Secure") == false)
        }
    }

    @Test("a session moves only after another backend has responded")
    func retry() async throws {
        let isBroken = Monitor(false)
        let good = try Backend.responding(RawResponse.ok("good"))
        let other = try Backend { connection in
            while try connection.request() != nil {
                if isBroken.now { return connection.reset() }
                try connection.send(RawResponse.ok("other"))
            }
        }
        let yaml = """
            listeners:
              web: {address: "127.0.0.1:0", pool: main}
            admin: {address: "127.0.0.1:0"}
            pools:
              main: {backends: ["\(other.address)", "\(good.address)"], passive_health: off, sticky: {cookie: {}}}
            """
        try await serve(yaml: yaml, stopping: [good, other]) { node in
            var cookie = ""
            while cookie.isEmpty {
                let response = try node.get()
                if response.text == "other" { cookie = try #require(response.cookie()) }
            }
            isBroken.update { $0 = true }
            // A POST is not retried, so the session stays.
            let post = try node.client().exchange(
                "POST / HTTP/1.1\r\nHost: a\r\nCookie: \(cookie)\r\nContent-Length: 0\r\n\r\n"
            )
            #expect(post.status == 502 && post["set-cookie"] == nil)
            let moved = try node.client().get("/", "Cookie: \(cookie)")
            #expect(moved.text == "good")
            let second = try #require(moved.cookie())
            #expect(try await node.sessions("failed") == 1)
            isBroken.update { $0 = false }
            #expect(try node.client().get("/", "Cookie: \(second)").text == "good")
            #expect(try node.client().get("/", "Cookie: \(cookie)").text == "other")
        }
    }

    @Test("with on_full: move, a request and its session move if their backend is at its limit")
    func full() async throws {
        let latch = ThreadLatch()
        let sticky = try StickyBackends(2) { name, request in
            if request.target == "/held" { try? latch.wait() }
            return RawResponse.ok(name)
        }
        let yaml = sticky.yaml("{cookie: {}, on_full: move}", keys: [0: "max_connections: 1", 1: "max_connections: 5"])
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            var cookie: String?
            while cookie == nil {
                let response = try node.get()
                if response.text == "b0" { cookie = response.cookie() }
            }
            let own = try #require(cookie)
            let held = try node.client()
            try held.send(Request.get("/held", "Cookie: \(own)"))
            while !sticky.backends[0].requests.contains(where: { $0.target == "/held" }) { await Task.yield() }
            let other = try node.client().get("/", "Cookie: \(own)")
            #expect(other.text == "b1" && other.cookie() != nil)
            #expect(try await node.sessions("full") == 1)
            latch.open()
            #expect(try held.response().text == "b0")
        }
    }

    @Test("a reload that renames, removes or moves backends keeps the sessions of those that stay")
    func reload() async throws {
        let sticky = try StickyBackends(3)
        let key = "{cookie: {}}"
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let rest = "\nnode: {name: test-node, threads: 1, state_directory: \(directory.path)}"
        try await serve(yaml: sticky.yaml(key) + rest, stopping: sticky.backends) { node in
            var cookies: [String: String] = [:]
            while cookies.count < 3 {
                let response = try node.get()
                cookies[response.text] = response.cookie()
            }
            func without(_ number: Int, renaming: Int) -> String {
                let entries = sticky.backends.enumerated().filter { $0.offset != number }.reversed().map {
                    "{name: \($0.offset == renaming ? "new" : "b\($0.offset)"), address: \"\($0.element.address)\"}"
                }
                return """
                    listeners:
                      web: {address: "127.0.0.1:0", pool: main}
                    admin: {address: "127.0.0.1:0"}
                    pools:
                      main: {backends: [\(entries.joined(separator: ", "))], sticky: \(key)}
                    """ + rest
            }
            try await node.reload(without(0, renaming: 1))
            #expect(try node.client().get("/", "Cookie: \(cookies["b2"] ?? "")").cookie() == nil)
            for name in ["b0", "b1"] {
                #expect(try node.client().get("/", "Cookie: \(cookies[name] ?? "")").cookie() != nil)
            }
            #expect(try await node.sessions("removed") == 2)
            #expect(try await node.sessions("kept") == 1)
        }
    }

    @Test("a request queued during a reload reaches its session's backend even if the index changed")
    func reloadWhileWaiting() async throws {
        let latch = ThreadLatch()
        let sticky = try StickyBackends(2) { name, request in
            if request.target == "/held" { try? latch.wait() }
            return RawResponse.ok(name)
        }
        let yaml = sticky.yaml("{cookie: {}}", keys: [0: "max_connections: 1", 1: "max_connections: 1"])
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            var cookie: String?
            while cookie == nil {
                let response = try node.get()
                if response.text == "b0" { cookie = response.cookie() }
            }
            let own = "Cookie: \(try #require(cookie))"
            let held = [try node.client(), try node.client()]
            try held[0].send(Request.get("/held", own))
            while !sticky.backends[0].requests.contains(where: { $0.target == "/held" }) { await Task.yield() }
            try held[1].send(Request.get("/held"))
            while !sticky.backends[1].requests.contains(where: { $0.target == "/held" }) { await Task.yield() }
            let waiting = try node.client()
            try waiting.send(Request.get("/waits", own))
            try await node.until("apus_pool_waiting{pool=\"main\"}", is: 1)
            let reversed = sticky.backends.enumerated().reversed().map {
                "{name: b\($0.offset), address: \"\($0.element.address)\"}"
            }
            try await node.reload(
                yaml.replacing(
                    sticky.list([0: "max_connections: 1", 1: "max_connections: 1"]),
                    with: reversed.joined(separator: ", ")
                )
            )
            let response = try waiting.response()
            #expect(response.text == "b0" && response.cookie() == nil)
            latch.open()
            #expect(try held.map { try $0.response().text } == ["b0", "b1"])
        }
    }

    @Test("sessions survive a restart through the node's persisted key")
    func restart() async throws {
        let sticky = try StickyBackends(4)
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let yaml =
            sticky.yaml("{cookie: {}}") + "\nnode: {name: test-node, threads: 1, state_directory: \(directory.path)}"
        let first = try await serve(yaml: yaml) { try $0.get() }
        let key = try directory.text(of: "sticky.key")
        #expect(key.split(separator: "\n").count == 2)
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            for _ in 0..<4 {
                let response = try node.client().get("/", "Cookie: \(first.cookie() ?? "")")
                #expect(response.text == first.text && response.cookie() == nil)
            }
            #expect(try directory.text(of: "sticky.key") == key)
        }
    }

    @Test("key rotation loses no session: an old cookie is accepted and replaced")
    func rotation() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let (old, new) = (
            "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n", "AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA=\n"
        )
        let file = try directory.write("keys", old)
        let sticky = try StickyBackends(3)
        let yaml = sticky.yaml("{cookie: {}, key_file: \(file)}")
        try await serve(yaml: yaml, stopping: sticky.backends) { node in
            let first = try node.get()
            _ = try directory.write("keys", new + old)
            await node.reloadUnchanged()
            let second = try node.client().get("/", "Cookie: \(first.cookie() ?? "")")
            #expect(second.text == first.text)
            let renewed = try #require(second.cookie())
            _ = try directory.write("keys", new)
            await node.reloadUnchanged()
            #expect(try node.client().get("/", "Cookie: \(renewed)").text == first.text)
            #expect(try node.client().get("/", "Cookie: \(first.cookie() ?? "")").cookie() != nil)
            #expect(try await node.sessions("invalid") == 1)
            // An invalid file changes nothing.
            _ = try directory.write("keys", "no key\n")
            await node.reloadUnchanged()
            #expect(try node.client().get("/", "Cookie: \(renewed)").cookie() == nil)
        }
    }
}
