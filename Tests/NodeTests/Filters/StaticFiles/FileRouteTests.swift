import Glibc
import TestSupport
import TestTraits
import Testing

@testable import Harness

/// Routes that serve static files from a directory.
@Suite("Static files", .sockets)
struct FileRouteTests {
    private static let long = String((0..<3_000_000).map { Character(Unicode.Scalar(UInt8(97 + $0 * 31 % 26))) })

    /// Runs a node that serves a directory with a large and a small file.
    private func serve(
        _ keys: String = "",
        listener: String = "",
        _ body: (RunningNode, PrivateDirectory) async throws -> Void
    ) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        _ = try directory.write("index.html", "home")
        _ = try directory.write("long.txt", Self.long)
        try await Harness.serve(
            routes: ["{files: \(directory.path)\(keys)}"],
            pools: ["app": .responding()],
            listener: listener
        ) { try await body($0, directory) }
    }

    @Test("a large compressed file arrives intact, also from the cache")
    func compressed() async throws {
        try await serve(", compression: true") { node, directory in
            let text = (0..<70_000).map { _ in String(UInt64.random(in: 0 ... .max), radix: 36) }.joined()
            _ = try directory.write("random.txt", text)
            // A gzip stream ends with the uncompressed length.
            let end = withUnsafeBytes(of: UInt32(text.utf8.count).littleEndian) { Array($0) }
            let client = try Client(node.endpoint, receiveBuffer: 4_096)
            // Pipeline the requests, so the responses fill the socket and must wait for the client.
            try client.send(String(repeating: Request.get("/random.txt", "Accept-Encoding: gzip"), count: 40))
            for _ in 0..<40 { try #require(Array(try client.response().body.suffix(4)) == end) }
        }
    }

    @Test("files of any length arrive whole on one connection")
    func lengths() async throws {
        try await serve { node, _ in
            let client = try node.client()
            for _ in 0..<3 {
                #expect(try client.get("/").text == "home")
                #expect(try client.get("/long.txt").text == Self.long)
                let part = try client.get("/long.txt", "Range: bytes=100000-2000000")
                #expect(part.status == 206)
                #expect(part.text == Self.long.dropFirst(100_000).prefix(1_900_001))
            }
            let head = try client.exchange("HEAD /long.txt HTTP/1.1\r\nHost: a\r\n\r\n")
            #expect(head["content-length"] == "3000000")
            #expect(try client.get("/", "If-None-Match: \(try client.get("/")["etag"] ?? "")").status == 304)
        }
    }

    @Test("a file arrives whole if parts of it are not in the page cache", arguments: [0, 300_000, 1 << 20, 2_900_000])
    func partlyCached(evictedFrom offset: Int) async throws {
        try await serve { node, directory in
            let file = open(directory.path + "/long.txt", O_RDONLY)
            defer { close(file) }
            try #require(fdatasync(file) == 0 && posix_fadvise(file, offset, 600_000, POSIX_FADV_DONTNEED) == 0)
            #expect(try node.client().get("/long.txt").text == Self.long)
        }
    }

    @Test("a client that reads slowly gets all, and others are served meanwhile")
    func slowClient() async throws {
        try await serve { node, _ in
            let slow = try Client(node.endpoint, receiveBuffer: 4_096)
            try slow.send(Request.get("/long.txt"))
            #expect(try node.client().get("/").text == "home")
            #expect(try slow.response().text == Self.long)
        }
    }

    @Test("files are served over HTTP/2")
    func streams() async throws {
        try await serve { node, _ in
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: 8_000_000])
            try client.grantAll()
            let response = try client.exchange(RawHTTP2Peer.request("GET", "/long.txt"))
            #expect(response.text == Self.long)
        }
    }

    @Test("a missing file gets 404 or falls back to the pool")
    func missing() async throws {
        try await serve { node, _ in
            let client = try node.client()
            let response = try client.get("/none")
            #expect(response.status == 404)
            #expect(response.text == "404 Not Found\n")
            #expect(try client.exchange(Request.with("POST", "/", body: "x")).status == 405)
        }
        try await serve(", pool: app") { node, directory in
            let client = try node.client()
            #expect(try client.get("/none").text == "ok")
            #expect(try client.exchange(Request.with("POST", "/", body: "x")).text == "ok")
            #expect(try client.get("/").text == "home")
            _ = try directory.write("none", "now")
            #expect(try client.get("/none").text == "now")
        }
    }

    @Test("a file truncated during transfer closes the connection, so it does not look complete")
    func shorter() async throws {
        try await serve { node, directory in
            let client = try Client(node.endpoint, receiveBuffer: 4_096)
            try client.send(Request.get("/long.txt"))
            _ = try node.client().get("/")
            truncate("\(directory.path)/long.txt", 10)
            #expect(try unlessClosed { try client.response() } == nil)
        }
    }

    @Test("the file path may contain request variables")
    func writtenPath() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        _ = try directory.write("site.css", "style")
        let match = #"{path_regex: "/(.*)[.][0-9]+[.]css"}"#
        let route = #"{match: \#(match), rewrite: {path: "/${1}.css"}, files: \#(directory.path)}"#
        try await Harness.serve(routes: [route, "{pool: app}"], pools: ["app": .responding()]) { node in
            let client = try node.client()
            #expect(try client.get("/site.1234.css").text == "style")
            #expect(try client.get("/other.1234.css").status == 404)
        }
    }

    @Test(
        "a templated file path works together with a response for missing files",
        arguments: [
            ("respond: {status: 410}", 410), ("redirect: {path: /, status: 307}", 307),
            ("redirect: {path: '/new/${1}', status: 307}", 307),
        ]
    )
    func templatedPathWithFallback(response: String, status: Int) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        _ = try directory.write("site.css", "style")
        let match = #"{path_regex: "/(.*)[.][0-9]+[.]css"}"#
        let route = #"{match: \#(match), rewrite: {path: "/${1}.css"}, files: \#(directory.path), \#(response)}"#
        try await Harness.serve(routes: [route, "{pool: app}"], pools: ["app": .responding()]) { node in
            let client = try node.client()
            #expect(try client.get("/site.1234.css").text == "style")
            #expect(try client.get("/other.1234.css").status == status)
        }
    }

    @Test("a directory behind a rewritten prefix gets a trailing slash")
    func otherPrefix() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        _ = try directory.write("index.html", "photos")
        let route = "{match: {path_prefix: /media}, rewrite: {path_prefix: /}, files: \(directory.path)}"
        try await Harness.serve(routes: [route, "{pool: app}"], pools: ["app": .responding()]) { node in
            let client = try node.client()
            #expect(try client.get("/media")["location"] == "/media/")
            #expect(try client.get("/media/").text == "photos")
        }
    }

    @Test("the ETag of a compressed file satisfies If-Match, except for a range")
    func compressedPrecondition() async throws {
        try await serve(", compression: true") { node, _ in
            let client = try node.client()
            let etag = try #require(try client.get("/long.txt", "Accept-Encoding: gzip")["etag"])
            #expect(try client.get("/long.txt", "Accept-Encoding: gzip", "If-Match: \(etag)").status == 200)
            #expect(try client.get("/long.txt", "Range: bytes=1-", "If-Match: \(etag)").status == 412)
        }
    }

    @Test("206 and 304 have the same Vary as 200", arguments: ["Range: bytes=0-1", "If-None-Match: *"])
    func vary(header: String) async throws {
        try await serve(", compression: true") { node, _ in
            let client = try node.client()
            #expect(try client.get("/long.txt", header).values("vary") == ["Accept-Encoding"])
            #expect(try client.get("/", header)["vary"] == nil)
        }
    }

    @Test("a 304 for a date has the same ETag as 200", arguments: ["gzip", "identity"], ["/long.txt", "/"])
    func notModifiedSince(coding: String, path: String) async throws {
        try await serve(", compression: true") { node, _ in
            let client = try node.client()
            let whole = try client.get(path, "Accept-Encoding: \(coding)")
            let date = try #require(whole["last-modified"])
            let cached = try client.get(path, "Accept-Encoding: \(coding)", "If-Modified-Since: \(date)")
            #expect(cached.status == 304 && cached["etag"] == whole["etag"])
        }
    }

    @Test(
        "authentication protects files, whatever handles missing files",
        arguments: ["", ", redirect: {path: /}", ", respond: {status: 410}", ", pool: app"],
        [true, false]
    )
    func authenticationWithFallback(fallback: String, isInherited: Bool) async throws {
        let auth = "basic_auth: {users: {ann: '{PLAIN}x'}}"
        try await serve(isInherited ? fallback : "\(fallback), \(auth)", listener: isInherited ? auth : "") { node, _ in
            #expect(try node.get("/index.html").status == 401)
            #expect(try node.get("/missing").status == 401)
            let client = try node.client()
            #expect(try client.get("/index.html", "Authorization: Basic YW5uOng=").text == "home")
        }
    }
}
