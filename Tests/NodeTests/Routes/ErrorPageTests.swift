import TestTraits
import Testing

@testable import Harness

@Suite("Error pages over the wire", .sockets)
struct ErrorPageTests {
    private static let browser = "Accept: text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"
    private static let program = "Accept: application/json"

    @Test("browsers get HTML, API clients get JSON, and others get plain text")
    func defaultPages() async throws {
        let gone = try Backend.refusing()
        try await serve(routes: ["{match: {path_prefix: /gone}, pool: gone}"], pools: ["gone": gone]) { node in
            let client = try node.client()
            for (path, status, phrase) in [("/gone", 502, "Bad Gateway"), ("/none", 404, "Not Found")] {
                let page = try client.get(path, Self.browser)
                #expect(page["content-type"] == "text/html; charset=utf-8" && page["vary"] == "Accept")
                #expect(page.status == status && page.text.contains("<title>\(status) \(phrase)</title>"))
                let document = try client.get(path, Self.program)
                #expect(document["content-type"] == "application/problem+json")
                #expect(document.text.contains("\"title\":\"\(phrase)\",\"status\":\(status),"))
                let line = try client.get(path, "Accept: */*")
                #expect(line.text == "\(status) \(phrase)\n" && line["vary"] == nil)
                #expect(line["content-type"] == "text/plain")
                #expect(try client.get(path).text == line.text)
            }
        }
    }

    @Test("custom pages take precedence, escape their values, and are reread on reload")
    func customPages() async throws {
        let directory = try PrivateDirectory()
        defer { directory.remove() }
        let page = try directory.write("404.html", "<p>${status} ${phrase} ${path} ${header:x-a} ${none}</p>")
        let document = try directory.write("5xx.json", "{\"why\":\"${reason}\",\"a\":\"${header:x-a|-}\"}")
        let whole = try directory.write("403.http", "HTTP/1.0 403 F\r\nContent-Type: text/html\r\nX: y\r\n\r\nstop")
        let gone = try Backend.refusing()
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                error_pages: {404: \(page), 403: \(whole)}
                routes:
                  - {match: {path: /gone}, error_pages: {5xx: \(document)}, pool: gone}
                  - {match: {path: /shut}, respond: {status: 403}}
                  - {match: {path: /said}, respond: {status: 403, body: "no"}}
            pools: {gone: {backends: ["\(gone.address)"]}}
            """
        try await serve(yaml: yaml, stopping: [gone]) { node in
            let client = try node.client()
            // This includes clients that accept any type.
            let missing = try client.get("/a'b", "X-A: <b>&")
            #expect(missing.status == 404 && missing["content-type"] == "text/html; charset=utf-8")
            #expect(missing.text == "<p>404 Not Found /a&#39;b &lt;b&gt;&amp; ${none}</p>")
            #expect(try client.get("/x", Self.program).text.contains("about:blank"))
            let failed = try client.get("/gone", "X-A: a\"b", Self.program)
            #expect(failed.text == "{\"why\":\"connection_refused\",\"a\":\"a\\\"b\"}")
            #expect(try client.get("/gone", Self.browser).text.contains("<title>502 Bad Gateway</title>"))
            let shut = try client.get("/shut")
            #expect(
                shut.status == 403 && shut.text == "stop" && shut["content-type"] == "text/html" && shut["x"] == nil
            )
            #expect(try client.get("/said").text == "no")
            _ = try directory.write("404.html", "new")
            try await node.reload(yaml)
            #expect(try client.get("/x").text == "new")
        }
    }

    @Test("a backend's machine-readable error is kept unless the route overrides it")
    func programs() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                let type = request["x-type"] ?? ""
                try connection.send(RawResponse.status("404 Oops", "own", type.isEmpty ? "" : "Content-Type: \(type)"))
            }
        }
        let routes = ["{match: {path: /all}, intercept_errors: 404, pool: main}", "{pool: main}"]
        try await serve(routes: routes, pools: ["main": backend], listener: "intercept_errors: 404") { node in
            let client = try node.client()
            for (type, stays) in [
                ("application/problem+json", true), ("Application/JSON; charset=utf-8", true), ("text/xml", true),
                ("text/html", false), ("text/plain;x", false), ("", false),
            ] {
                #expect(try client.get("/", "X-Type: \(type)").text == (stays ? "own" : "404 Not Found\n"))
                #expect(try client.get("/all", "X-Type: \(type)").text == "404 Not Found\n")
            }
        }
    }

    @Test("a backend's error is intercepted if configured, and its connection is reused")
    func intercepted() async throws {
        let backend = try Backend { connection in
            while let request = try connection.request() {
                let status = request.target.dropFirst()
                let headers = "Retry-After: 7\r\nX-Secret: trace\r\nContent-Type: text/html"
                let body = request.method == "HEAD" ? "" : "stack trace"
                try connection.send(RawResponse.status("\(status) Oops", body, headers))
            }
        }
        let route = "{intercept_errors: [5xx, 404], pool: main}"
        try await serve(routes: [route], pools: ["main": backend]) { node in
            let client = try node.client()
            let page = try client.get("/503", Self.browser)
            #expect(page.status == 503 && page["retry-after"] == "7" && page["x-secret"] == nil)
            #expect(page["proxy-status"] == "test-node; received-status=503")
            #expect(page.text.contains("503 Service Unavailable") && !page.text.contains("trace"))
            #expect(try client.get("/404").text == "404 Not Found\n")
            let head = try client.exchange("HEAD /500 HTTP/1.1\r\nHost: a\r\n\r\n")
            #expect(head.status == 500 && head.body.isEmpty)
            for other in ["200", "403"] { #expect(try client.get("/\(other)").text == "stack trace") }
            #expect(backend.record.now.connections == 1)
        }
    }
}
