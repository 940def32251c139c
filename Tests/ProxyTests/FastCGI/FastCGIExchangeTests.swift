import FastCGI
import Glibc
import NIOCore
import TestSupport
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader
@testable import Proxy

@Suite struct FastCGIExchangeTests {
    private static let pool = ", fastcgi: {root: /srv}"
    private static let get = "GET /a HTTP/1.1\r\nHost: a\r\n\r\n"
    private static let chunked = "PUT /a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
    private static let end: [UInt8] = [1, 3, 0, 1, 0, 8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]

    private func output(_ text: String) -> [UInt8] { [1, 6, 0, 1, 0, UInt8(text.utf8.count), 0, 0] + text.utf8 }

    private func send(_ request: String, to node: ProxyHarness) throws -> (
        client: FakeConnection, backend: FakeConnection
    ) {
        let client = try node.client()
        client.send(request)
        node.settle()
        return (client, try #require(try node.accept()))
    }

    private func variable(_ name: String, of backend: FakeConnection) -> String? {
        Record.variables(in: backend.bytes).first { $0.name == name }?.value
    }

    private func slots(_ node: ProxyHarness) -> Int {
        node.settle()
        return node.inFlight.reduce(0, +)
    }

    private func node(route: String) throws -> ProxyHarness {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", routes: [{pool: main, \(route)}]}}
            pools: {main: {backends: ["192.0.2.9:1"]\(Self.pool)}}
            """
        return try ProxyHarness(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
    }

    @Test func thePrefixIsPartOfTheScriptsNameButNotOfItsFile() throws {
        let fastCGI = "fastcgi: {prefix: /db, scripts: /a.php, path_info: true}"
        let node = try node(route: "match: {path_prefix: /db}, rewrite: {path_prefix: /}, \(fastCGI)")
        defer { node.end() }
        let (_, backend) = try send("GET /db/a.php/b HTTP/1.1\r\nHost: a\r\n\r\n", to: node)
        let sent = ["SCRIPT_NAME", "DOCUMENT_URI", "SCRIPT_FILENAME", "PATH_INFO"].map { variable($0, of: backend) }
        #expect(sent == ["/db/a.php", "/db/a.php/b", "/srv/a.php", "/b"])
    }

    @Test(arguments: [("GET /db", "/db/"), ("HEAD /db?a=b", "/db/?a=b")])
    func thePrefixIsRedirectedToItsDirectory(request: String, location: String) throws {
        let node = try node(route: "match: {path_prefix: /db}, rewrite: {path_prefix: /}, fastcgi: {prefix: /db}")
        defer { node.end() }
        let client = try node.client()
        client.send("\(request) HTTP/1.1\r\nHost: a\r\n\r\n")
        node.settle()
        let response = String(decoding: client.bytes, as: UTF8.self)
        #expect(response.hasPrefix("HTTP/1.1 301") && response.contains("Location: \(location)\r\n"))
    }

    @Test(arguments: [("GET /db/", "path_prefix: /"), ("POST /db", "path_prefix: /"), ("GET /db", "path: /start")])
    func otherRequestsForThePrefixRunTheScript(request: String, rewrite: String) throws {
        let node = try node(route: "match: {path_prefix: /db}, rewrite: {\(rewrite)}, fastcgi: {prefix: /db}")
        defer { node.end() }
        let (_, backend) = try send("\(request) HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n", to: node)
        #expect(variable("SCRIPT_NAME", of: backend) == "/db/index.php")
    }

    @Test func requestsFollowAMovedRootLink() throws {
        let directory = try TemporaryDirectory()
        let link = directory.path + "/current"
        defer { unlink(link) }
        let node = try node(route: "fastcgi: {root: \(link), resolve_root: true}")
        defer { node.end() }
        for (target, root) in [("/usr", "/usr"), ("/etc", "/etc"), ("missing", link)] {
            unlink(link)
            try #require(symlink(target, link) == 0)
            node.advanceTime(.seconds(1))
            let backends = try [send(Self.get, to: node), send(Self.get, to: node)].map(\.backend)
            while backends.contains(where: \.bytes.isEmpty) {
                if !node.loop.acceptCrossThreadTasks() { usleep(20) }
                node.settle()
            }
            for backend in backends {
                #expect(variable("DOCUMENT_ROOT", of: backend) == root)
                #expect(variable("SCRIPT_FILENAME", of: backend) == root + "/index.php")
                backend.send(output("\nhi") + Self.end)
            }
        }
    }

    @Test func aFinishedScriptKeepsNoConnection() throws {
        let node = try ProxyHarness(Self.pool)
        defer { node.end() }
        let (client, backend) = try send(Self.get, to: node)
        backend.send(output("\nhi") + Self.end)
        #expect(slots(node) == 0 && backend.isClosed && !client.isClosed)
        #expect(client.text.hasSuffix("\r\n\r\n2\r\nhi\r\n0\r\n\r\n"))
    }

    @Test(arguments: ["output", "close", "timeout"])
    func aScriptKeepsItsSlotAfterItsClientHasLeft(until event: String) throws {
        let node = try ProxyHarness(Self.pool)
        defer { node.end() }
        let (client, backend) = try send(Self.get, to: node)
        client.fail(IOError(errnoCode: ECONNRESET, reason: "recv"))
        node.advanceTime(.seconds(29), step: .seconds(1))
        #expect(slots(node) == 1 && !backend.isClosed)
        switch event {
        case "output": backend.send(output("\nhi"))
        case "close": backend.finish()
        default: node.advanceTime(.seconds(2), step: .seconds(1))
        }
        #expect(slots(node) == 0 && backend.isClosed)
    }

    @Test(arguments: [("/index.php/status", 404), ("/index.php", 200)])
    func pathInfoDoesNotReachTheStatusPage(path: String, status: Int) throws {
        let node = try ProxyHarness(", fastcgi: {root: /srv, scripts: /index.php, path_info: true}")
        defer { node.end() }
        let (client, backend) = try send("GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n", to: node)
        let expires = "Expires: Thu, 01 Jan 1970 00:00:00 GMT\r\n"
        let cacheControl = "Cache-Control: no-cache, no-store, must-revalidate, max-age=0\r\n"
        backend.send(output("\(expires)\(cacheControl)\r\npool: www") + Self.end)
        #expect(slots(node) == 0 && client.text.hasPrefix("HTTP/1.1 \(status) "))
        #expect(client.text.contains("www") == (status == 200))
    }

    @Test func abortOnCloseFreesTheSlotAtOnce() throws {
        let node = try ProxyHarness(Self.pool + ", abort_on_close: true")
        defer { node.end() }
        let (client, backend) = try send(Self.get, to: node)
        client.finish()
        #expect(slots(node) == 0 && backend.isClosed)
    }

    @Test(arguments: ["Content-Length: 2\n\nhi", "Status: 204\n\n", "Status: 503\nContent-Length: 0\n\n"])
    func aScriptKeepsItsSlotAfterItsResponse(response: String) throws {
        let node = try ProxyHarness(Self.pool, listener: ", intercept_errors: [503]")
        defer { node.end() }
        let (client, backend) = try send(Self.get, to: node)
        backend.send(output(response))
        backend.send(output("extra"))
        #expect(slots(node) == 1 && client.text.hasPrefix("HTTP/1.1 ") && !client.text.contains("extra"))
        backend.send(Self.end)
        #expect(slots(node) == 0 && backend.isClosed)
    }

    @Test func theLoserOfAHedgeKeepsItsSlot() throws {
        let node = try ProxyHarness(Self.pool + ", retries: {per_try_timeout: 1s, hedge: true}")
        defer { node.end() }
        let (client, slow) = try send(Self.get, to: node)
        node.advanceTime(.seconds(2))
        try #require(try node.accept()).send(output("\nhi") + Self.end)
        #expect(slots(node) == 1 && client.text.contains("hi"))
        slow.send(output("\nlate") + Self.end)
        #expect(slots(node) == 0 && !client.text.contains("late"))
    }

    @Test func halfAPageIsNeitherCompleteNorCached() throws {
        let node = try node(route: "cache: {ttl: 1h}")
        defer { node.end() }
        let (client, backend) = try send(Self.get, to: node)
        backend.send(output("\nhalf"))
        backend.finish()
        #expect(slots(node) == 0 && client.isClosed && client.text.hasSuffix("half\r\n"))
        _ = try send(Self.get, to: node)
    }

    @Test func aCachedScriptSeesOnlyTheQueryInTheKeyAlsoWhenRefreshed() throws {
        let node = try node(route: "cache: {ttl: 1s, stale_while_revalidate: 1h}, rewrite: {query: {remove: [utm]}}")
        defer { node.end() }
        for _ in 0..<2 {
            let (client, backend) = try send("GET /a?utm=1&b=2 HTTP/1.1\r\nHost: a\r\n\r\n", to: node)
            #expect(variable("REQUEST_URI", of: backend) == "/a?b=2")
            backend.send(output("\nhi") + Self.end)
            node.advanceTime(.seconds(2))
            #expect(client.text.contains("hi"))
        }
    }

    @Test func anInvalidResponseIs502() throws {
        let node = try ProxyHarness(Self.pool)
        defer { node.end() }
        let (client, backend) = try send(Self.get, to: node)
        backend.send("HTTP/1.1 400 Bad Request\r\n\r\n")
        #expect(
            slots(node) == 0 && client.text.hasPrefix("HTTP/1.1 502") && client.text.contains("http_protocol_error")
        )
    }

    @Test(arguments: ["", ", request_buffering: false"])
    func aChunkedBodyIsSentOnlyWithItsLength(keys: String) throws {
        let node = try ProxyHarness(Self.pool + keys)
        defer { node.end() }
        let client = try node.client()
        client.send(Self.chunked + "2\r\nab\r\n")
        #expect(slots(node) == 0)
        client.send("1\r\nc\r\n0\r\nX-Sum: 1\r\n\r\n")
        node.settle()
        let backend = try #require(try node.accept())
        #expect(variable("CONTENT_LENGTH", of: backend) == "3")
        #expect(backend.bytes.suffix(19) == [1, 5, 0, 1, 0, 3, 0, 0, 0x61, 0x62, 0x63, 1, 5, 0, 1, 0, 0, 0, 0])
    }

    @Test func aBodyThatWasPartlyReadForRoutingIsMeasuredWhole() throws {
        let yaml = """
            listeners: {web: {address: "127.0.0.1:0", routes: [
              {match: {body: {json_pointer: /a, equals: b, limit: 8B}}, respond: {status: 403}}, {pool: main}]}}
            pools: {main: {backends: ["192.0.2.9:1"]\(Self.pool)}}
            """
        let node = try ProxyHarness(try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil })
        defer { node.end() }
        let client = try node.client()
        client.send(Self.chunked + "10\r\n{\"c\": \"12345678\"\r\n")
        #expect(slots(node) == 0)
        client.send("1\r\n}\r\n0\r\n\r\n")
        node.settle()
        #expect(variable("CONTENT_LENGTH", of: try #require(try node.accept())) == "17")
    }

    @Test func aStreamedBodyGets100Continue() throws {
        let node = try ProxyHarness(Self.pool + ", request_buffering: false")
        defer { node.end() }
        let (client, _) = try send(
            "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n",
            to: node
        )
        #expect(client.text.hasPrefix("HTTP/1.1 100 "))
    }

    @Test(arguments: [("/b/a.php", true), ("/b/a.php;", false), ("/b;c/a.php", false), ("/b%5ca.php", false)])
    func aURLRunsOnlyTheScriptThatItNames(path: String, isNamed: Bool) throws {
        let node = try node(route: "fastcgi: {scripts: /b/*.php}")
        defer { node.end() }
        let (_, backend) = try send("GET \(path) HTTP/1.1\r\nHost: a\r\n\r\n", to: node)
        #expect(variable("SCRIPT_NAME", of: backend) == (isNamed ? "/b/a.php" : "/index.php"))
    }

    @Test func anUpgradeIsDropped() throws {
        let node = try ProxyHarness(Self.pool)
        defer { node.end() }
        let (_, backend) = try send(
            "GET / HTTP/1.1\r\nHost: a\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n",
            to: node
        )
        #expect(variable("HTTP_HOST", of: backend) == "a" && variable("HTTP_UPGRADE", of: backend) == nil)
    }

    @Test func aRequestThatWaitedThroughAChangeOfProtocolIsNotSentAsHTTP() throws {
        let node = try ProxyHarness(", max_connections: 1")
        defer { node.end() }
        let (_, backend) = try send(Self.get, to: node)
        let waiting = try node.client()
        waiting.send(Self.get)
        node.settle()
        try node.reload(Self.pool + ", max_connections: 1")
        backend.send("HTTP/1.1 204 No Content\r\n\r\n")
        #expect(slots(node) == 0 && waiting.text.hasPrefix("HTTP/1.1 503") && node.connector.pendingConnects.isEmpty)
    }

    @Test(arguments: [(1 << 10, true), (1 << 20, false)])
    func aChunkedBodyWithoutMemoryOrDiskIs503(memory: Int, isRejected: Bool) throws {
        let node = try ProxyHarness(Self.pool)
        defer { node.end() }
        node.worker.requestBufferUsage.setLimit(memory)
        node.worker.uploadSpool = UploadSpool(directory: "/nonexistent", maxBytesInMemory: 0)
        let client = try node.client()
        client.send(Self.chunked + "20000\r\n" + String(repeating: "a", count: 0x20000) + "\r\n")
        node.awaitDisk()
        #expect(slots(node) == 0 && node.connector.pendingConnects.isEmpty)
        #expect(client.text.hasPrefix("HTTP/1.1 503") == isRejected)
        #expect((node.worker.requestBufferUsage.bufferedBytes == 0) == isRejected)
    }
}
