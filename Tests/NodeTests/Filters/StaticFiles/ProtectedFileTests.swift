import Glibc
import TestSupport
import TestTraits
import Testing

@testable import Harness

@Suite("Protected downloads", .sockets)
struct ProtectedFileTests {
    private static let long = String(repeating: "0123456789", count: 100_000)

    /// Runs an application that names the file in the request's `X-File`, with the status in `X-Status`.
    private func serve(
        _ keys: String = "",
        headers: String = "Content-Length: 0",
        _ body: (RunningNode, Backend, PrivateDirectory) async throws -> Void
    ) async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        for (name, text) in ["a.txt": "0123456789", "long.txt": Self.long, "a b;c.php": "upload"] {
            _ = try directory.write(name, text)
        }
        let backend = try Backend { connection in
            while let request = try connection.request() {
                let file = request["x-file"].map { "X-Accel-Redirect: \($0)\r\n" } ?? ""
                try connection.send("HTTP/1.1 \(request["x-status"] ?? "200") OK\r\n\(file)\(headers)\r\n\r\n")
            }
        }
        try await Harness.serve(
            routes: ["{pool: app, protected_files: {/vault/: \(directory.path)}\(keys)}"],
            pools: ["app": backend],
            pool: "max_connections: 1"
        ) { try await body($0, backend, directory) }
    }

    @Test("the file is sent with the application's headers, and with its own validators")
    func headers() async throws {
        let headers = [
            "Content-Type: application/pdf", "Content-Disposition: attachment", "Set-Cookie: a=1", "Set-Cookie: b=2",
            "ETag: \"app\"", "Content-Encoding: gzip", "X-Frame-Options: DENY", "Content-Length: 4\r\n\r\n",
        ]
        // The body is the empty line that the backend adds, and one more.
        try await serve(headers: headers.joined(separator: "\r\n")) { node, _, _ in
            let client = try node.client()
            let response = try client.get("/", "X-File: /vault/a.txt")
            #expect(response.status == 200 && response.text == "0123456789")
            #expect(response.values("content-type") == ["application/pdf"])
            #expect(response["content-disposition"] == "attachment" && response.values("set-cookie") == ["a=1", "b=2"])
            #expect(response["cache-control"] == "private" && response["x-frame-options"] == "DENY")
            #expect(response["x-accel-redirect"] == nil && response["content-encoding"] == nil)
            let etag = try #require(response["etag"])
            #expect(etag != "\"app\"")
            #expect(try client.get("/", "X-File: /vault/a.txt", "If-None-Match: \(etag)").status == 304)
        }
    }

    @Test("all methods, sizes and ranges work", arguments: ["", ", compression: true", ", cache: {ttl: 1h}"])
    func methods(keys: String) async throws {
        try await serve(keys) { node, _, _ in
            let client = try node.client()
            for (name, text) in [("a.txt", "0123456789"), ("long.txt", Self.long)] {
                let file = "X-File: /vault/\(name)"
                #expect(try client.get("/", file).text == text)
                let part = try client.get("/", file, "Range: bytes=2-")
                #expect(part.status == 206 && part.text == text.dropFirst(2))
                #expect(try client.get("/", file, "Range: bytes=2000000-").status == 416)
                let head = try client.exchange("HEAD / HTTP/1.1\r\nHost: a\r\n\(file)\r\n\r\n")
                #expect(head["content-length"] == "\(text.utf8.count)")
                let post = "POST / HTTP/1.1\r\nHost: a\r\n\(file)\r\nIf-None-Match: *\r\nContent-Length: 1\r\n\r\nx"
                #expect(try client.exchange(post).text == text)
            }
            // The application decides each time, also on a cached route.
            #expect(try client.get("/").text == "")
        }
    }

    @Test(
        "only a file beneath a listed prefix is sent",
        arguments: [
            ("/vault/a%20b;c.php?v=1", 200), ("/vault/none", 404), ("/vault/", 404), ("/vault/sub/../a.txt", 404),
            ("/vault/sub/%2e%2e/a.txt", 404), ("/vault/out/passwd", 404), ("/vault/a.txt%00", 404),
            ("/vaulta.txt", 502), ("/etc/passwd", 502), ("@named", 502), ("", 502),
        ]
    )
    func paths(path: String, status: Int) async throws {
        try await serve { node, _, directory in
            defer { rmdir(directory.path + "/sub") }
            try #require(mkdir(directory.path + "/sub", 0o700) == 0 && symlink("/etc", directory.path + "/out") == 0)
            // Repeated errors do not eject the backend.
            for _ in 0..<10 {
                let response = try node.client().get("/", "X-File: \(path)")
                #expect(response.status == status && response["x-accel-redirect"] == nil)
            }
        }
    }

    @Test("a backslash is part of a file's name", arguments: ["%5C", "\\"])
    func backslash(spelling: String) async throws {
        try await serve { node, _, directory in
            _ = try directory.write("b\\a.txt", "upload")
            let client = try node.client()
            #expect(try client.get("/", "X-File: /vault/b\(spelling)a.txt").text == "upload")
            #expect(try client.get("/", "X-File: /vault/\(spelling)a.txt").status == 404)
        }
    }

    @Test("neither a direct request nor a denial gets the file")
    func denied() async throws {
        try await serve { node, backend, _ in
            let client = try node.client()
            for path in ["/vault/a.txt", "//vault/a.txt", "/%76ault/a.txt"] {
                #expect(try client.get(path, "X-File: /vault/a.txt").status == 404)
            }
            #expect(backend.requests.isEmpty)
            let response = try client.get("/", "X-File: /vault/a.txt", "X-Status: 403")
            #expect(response.text == "403 Forbidden\n" && response["x-accel-redirect"] == nil)
        }
    }

    @Test("a slow download holds no slot, even if the backend announces a body that it does not send")
    func slot() async throws {
        try await serve(headers: "Content-Length: 10") { node, backend, _ in
            let slow = try Client(node.endpoint, receiveBuffer: 4_096)
            try slow.send(Request.get("/", "X-File: /vault/long.txt"))
            try backend.record.wait { $0.ended == [0] }
            for _ in 0..<10 { #expect(try node.client().get("/", "X-File: /vault/a.txt").text == "0123456789") }
            #expect(try slow.response().text == Self.long)
        }
    }

    @Test("a file is sent over HTTP/2")
    func streams() async throws {
        try await serve(", request_headers: {set: {x-file: /vault/long.txt}}") { node, _, _ in
            let client = try RawHTTP2Peer(node.endpoint, settings: [4: 8_000_000])
            try client.grantAll()
            #expect(try client.exchange(RawHTTP2Peer.request("GET", "/")).text == Self.long)
        }
    }
}
