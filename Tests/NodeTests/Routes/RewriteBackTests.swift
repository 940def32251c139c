import TestTraits
import Testing

@testable import Harness

@Suite("Redirects and cookies after a rewrite, over the wire", .sockets)
struct RewriteBackTests {
    /// Returns the client's response when the backend sends the given headers.
    private func response(_ keys: String, _ headers: String) async throws -> Message {
        let backend = try Backend.responding(RawResponse.status("302 Found", "", headers))
        let route = "{match: {path_prefix: /shop}, \(keys), pool: main}"
        return try await serve(routes: [route], pools: ["main": backend]) { try $0.get("/shop/x") }
    }

    @Test("a backend's port in Location is rewritten to the listener's by default")
    func port() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                let own = "Location: http://127.0.0.1:\(request["x-port"] ?? "")/there"
                try connection.send(RawResponse.status("302 Found", "", own))
            }
        }
        let routes = ["{match: {path: /off}, rewrite_back: false, pool: main}", "{pool: main}"]
        try await serve(routes: routes, pools: ["main": backend]) { (node: RunningNode) async throws in
            let responses = try ["/", "/off"].map { path in
                let host = "Host: 127.0.0.1:\(node.port)\r\nX-Port: \(backend.port)"
                return try node.exchange("GET \(path) HTTP/1.1\r\n\(host)\r\n\r\n")["location"]
            }
            #expect(responses == ["/there", "http://127.0.0.1:\(backend.port)/there"])
        }
    }

    @Test("a rewritten internal host is hidden from clients by default")
    func hosts() async throws {
        let rewrite = "rewrite: {path_prefix: /, host: app.internal}"
        let headers = "Location: http://app.internal/login\r\nSet-Cookie: a=b; Domain=app.internal; Path=/"
        let usual = try await response(rewrite, headers)
        #expect(usual["location"] == "/shop/login" && usual["set-cookie"] == "a=b; Path=/")
        let all = try await response("\(rewrite), rewrite_back: true", headers)
        #expect(all["location"] == "/shop/login" && all["set-cookie"] == "a=b; Path=/shop")
        let none = try await response("\(rewrite), rewrite_back: false", headers)
        #expect(none["location"] == "http://app.internal/login")
    }

    @Test("paths are rewritten back only if enabled, and headers set by the route win")
    func paths() async throws {
        let rewrite = "rewrite: {path_prefix: /}"
        #expect(try await response(rewrite, "Location: /login")["location"] == "/login")
        #expect(try await response("\(rewrite), rewrite_back: true", "Location: /login")["location"] == "/shop/login")
        let set = "\(rewrite), rewrite_back: true, response_headers: {set: {location: /fixed}}"
        #expect(try await response(set, "Location: /login")["location"] == "/fixed")
    }

    @Test("templated hosts are rewritten back, and explicit mappings need no rewrite")
    func others() async throws {
        let templatedHost = "rewrite: {host: \"${header:host}.internal\"}"
        #expect(try await response(templatedHost, "Location: http://a.example.internal/x")["location"] == "/x")
        let texts = "rewrite_back: {locations: {\"http://old/\": /new/}}"
        #expect(try await response(texts, "Location: http://old/x")["location"] == "/new/x")
    }
}
