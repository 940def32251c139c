import TestTraits
import Testing

@testable import Harness

@Suite("Path normalization", .sockets)
struct PathFormTests {
    private static let denied = "{match: {path_prefix: /admin}, respond: {status: 403}}"

    @Test(
        "a path rule matches every spelling of the path",
        arguments: [
            "/admin", "/%61dmin", "//admin/x", "/admin%2fx", "/%2fadmin?y", "http://a//admin", "/admin;x/y",
            "/admin\\x", "/x/../admin", "/x/%2e%2E/admin", "/./admin", "/../admin/x", "/x/..//admin",
            "http://a/./admin",
        ]
    )
    func denied(path: String) async throws {
        let backend = try Backend.responding()
        try await serve(routes: [Self.denied, "{pool: main}"], pools: ["main": backend]) {
            (node: RunningNode) async throws in
            #expect(try node.exchange("GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n").status == 403)
        }
        #expect(backend.requests.isEmpty)
    }

    @Test(
        "ambiguous paths are rejected if routes match on paths",
        arguments: ["/x%2f..%2fadmin", "/x/..;a/admin", "/x/..\\admin", "/x/../%2fadmin"]
    )
    func hiddenDotSegments(path: String) async throws {
        let backend = try Backend.responding()
        try await serve(routes: [Self.denied, "{pool: main}"], pools: ["main": backend]) {
            (node: RunningNode) async throws in
            let request = "GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n"
            #expect(try node.exchange(request).status == 400)
            #expect(try node.exchange("POST \(path) HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc").status == 400)
        }
        #expect(backend.requests.isEmpty)
    }

    @Test("unambiguous dot segments are resolved for both routing and the backend")
    func dotSegments() async throws {
        let flat = try Backend.responding()
        let other = try Backend.responding()
        let routes = ["{match: {path_prefix: /debian}, pool: flat}", "{pool: other}"]
        try await serve(routes: routes, pools: ["flat": flat, "other": other]) { (node: RunningNode) async throws in
            for target in ["/debian/./Packages", "/x/../debian/a?b=/../c", "/debian/../x/%2e/", "/./"] {
                #expect(try node.exchange("GET \(target) HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
            }
            let post = "POST /debian/./a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc"
            #expect(try node.exchange(post).status == 200)
        }
        #expect(flat.record.now.targets == ["/debian/Packages", "/debian/a?b=/../c", "/debian/a"])
        #expect(flat.requests.last?.text == "abc")
        #expect(other.record.now.targets == ["/x/", "/"])
    }

    @Test("paths are forwarded unchanged if no route matches on paths")
    func withoutPaths() async throws {
        let backend = try Backend.responding()
        let targets = ["/debian/./Packages", "/x/../a", "//a/..;b", "/x%2f..%2fa"]
        try await serve(routes: ["{match: {methods: PUT}, respond: {}}", "{pool: main}"], pools: ["main": backend]) {
            (node: RunningNode) async throws in
            for target in targets {
                #expect(try node.exchange("GET \(target) HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
            }
        }
        #expect(backend.record.now.targets == targets)
    }

    @Test("dot segments cannot escape a rewritten prefix")
    func rewritten() async throws {
        let backend = try Backend.responding()
        try await serve(
            routes: ["{match: {path_prefix: /}, rewrite: {path_prefix: /public}, pool: main}"],
            pools: ["main": backend]
        ) {
            (node: RunningNode) async throws in
            #expect(try node.exchange("GET /../admin HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
            #expect(try node.exchange("GET /x HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
        }
        #expect(backend.record.now.targets == ["/public/admin", "/public/x"])
    }

    @Test("a path regex treats a line break like any other byte")
    func lineEnd() async throws {
        let backend = try Backend.responding()
        let routes = ["{match: {path_regex: \"/admin/.*\"}, respond: {status: 403}}", "{pool: main}"]
        try await serve(routes: routes, pools: ["main": backend]) { (node: RunningNode) async throws in
            #expect(try node.exchange("GET /admin/5%0a HTTP/1.1\r\nHost: a\r\n\r\n").status == 403)
        }
    }

    @Test("leading slashes are preserved", arguments: ["//", "///", "/\\"])
    func doubleSlash(beginning: String) async throws {
        let backend = try Backend.responding()
        try await serve(routes: [Self.denied, "{pool: main}"], pools: ["main": backend]) {
            (node: RunningNode) async throws in
            for target in ["\(beginning)google.com/a?b", "http://a\(beginning)x", beginning] {
                #expect(try node.exchange("GET \(target) HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
            }
        }
        #expect(backend.record.now.targets == ["\(beginning)google.com/a?b", "\(beginning)x", beginning])
    }

    @Test(
        "a backend that parses // as an authority cannot be led to a protected path",
        arguments: ["//", "///", "/\\"]
    )
    func host(beginning: String) async throws {
        let backend = try Backend.responding()
        let rewrite = "{match: {path_prefix: /api}, rewrite: {path_prefix: /}, pool: main}"
        try await serve(routes: [Self.denied, rewrite, "{pool: main}"], pools: ["main": backend]) {
            (node: RunningNode) async throws in
            for target in ["\(beginning)x/admin?a", "/api\(beginning)x"] {
                #expect(try node.exchange("GET \(target) HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
            }
        }
        #expect(backend.record.now.targets == ["/x/admin?a", "/x"])
    }

    @Test("characters that clients do not escape pass, and match like escaped ones")
    func unescaped() async throws {
        let backend = try Backend.responding()
        let routes = [
            "{match: {path_prefix: /%C3%BC}, pool: main}", "{match: {path: /old}, redirect: {path: /new}}",
            "{match: {path_prefix: /to}, redirect: {host: b.example}}",
        ]
        try await serve(routes: routes, pools: ["main": backend]) { (node: RunningNode) async throws in
            #expect(try node.exchange("GET /ü/日本?q=é HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
            #expect(try node.exchange("GET /ö HTTP/1.1\r\nHost: a\r\n\r\n").status == 404)
            let moved = try node.exchange("GET /to/é?ü HTTP/1.1\r\nHost: a\r\n\r\n")
            #expect(moved["location"] == "http://b.example/to/%c3%a9?%c3%bc")
        }
        #expect(backend.record.now.targets == ["/ü/日本?q=é"])
    }

    @Test("the backend gets the path as the client wrote it")
    func asWritten() async throws {
        let backend = try Backend.responding()
        try await serve(routes: [Self.denied, "{pool: main}"], pools: ["main": backend]) {
            (node: RunningNode) async throws in
            for path in ["/a%2Fb//c", "/%61%zz;d", "/.well-known/x"] {
                #expect(try node.exchange("GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n").status == 200)
            }
        }
        #expect(backend.record.now.targets == ["/a%2Fb//c", "/%61%zz;d", "/.well-known/x"])
    }
}
