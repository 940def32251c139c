import ApusConfiguration
import TestTraits
import Testing

@testable import Harness

@Suite("Request variables in route templates", .sockets)
struct TemplateTests {
    /// Sends requests through one route, and returns the responses and what the backend received.
    private func exchange(
        _ route: String,
        _ requests: [String],
        listener: String = ""
    ) async throws -> (responses: [Message], requests: [Message]) {
        let backend = try Backend.responding()
        let responses = try await serve(routes: [route], pools: ["main": backend], listener: listener) {
            (node: RunningNode) async throws in
            try requests.map { try node.exchange($0) }
        }
        return (responses, backend.requests)
    }

    private func get(_ target: String, _ headers: String = "", host: String = "a.example:81") -> String {
        "GET \(target) HTTP/1.1\r\nHost: \(host)\r\n\(headers.isEmpty ? "" : headers + "\r\n")\r\n"
    }

    @Test("variables expand in request and response headers")
    func headers() async throws {
        let names = [
            "client_ip", "scheme", "host", "port", "path", "query", "header:x-a", "cookie:c", "query:q", "header:none",
            "certificate_subject", "unknown",
        ]
        let text = names.map { "${\($0)|-}" }.joined(separator: " ")
        let route =
            "{request_headers: {set: {x-all: \"\(text)\"}}, response_headers: {add: {x-all: \"\(text)\"}}, pool: main}"
        let request = get("/a%20b?q=1%202&q=3", "X-A: one\r\nCookie: c=two")
        let (responses, requests) = try await exchange(route, [request])
        let expected = "127.0.0.1 http a.example 81 /a%20b q=1%202&q=3 one two 1 2 - - ${unknown|-}"
        #expect(requests[0].values("x-all") == [expected])
        #expect(responses[0].values("x-all") == [expected])
    }

    @Test("client variables use the values from a trusted proxy")
    func client() async throws {
        let text = "${client_ip} ${client_port|-} ${scheme} ${port}"
        let route = "{request_headers: {set: {x-client: \"\(text)\"}}, pool: main}"
        let forwardedHeaders = [
            #"Forwarded: for="203.0.113.9:4711";proto=https;host=b"#, "X-Forwarded-For: 203.0.113.9",
        ]
        let (_, requests) = try await exchange(
            route,
            forwardedHeaders.map { get("/", $0) },
            listener: "trusted_proxies: 127.0.0.1\n    trusted_headers: x-forwarded-host"
        )
        #expect(requests.map { $0["x-client"] } == ["203.0.113.9 4711 https 443", "203.0.113.9 - http 81"])
    }

    @Test("a request has one ID in all templates, taken from a trusted proxy if it sends one")
    func requestID() async throws {
        let route =
            "{request_headers: {set: {x-request-id: \"${request_id}\"}}, "
            + "response_headers: {set: {x-request-id: \"${request_id}\"}}, pool: main}"
        let own = try await exchange(route, [get("/", "X-Request-ID: forged"), get("/")])
        let ids = own.requests.map { $0["x-request-id"] ?? "" }
        #expect(ids == own.responses.map { $0["x-request-id"] ?? "" })
        #expect(ids[0] != ids[1] && ids.allSatisfy { $0.count == 32 && $0.allSatisfy(\.isHexDigit) })
        let fromTrustedProxy = try await exchange(
            route,
            [get("/", "X-Request-ID: abc")],
            listener: "trusted_proxies: 127.0.0.1"
        )
        #expect(
            fromTrustedProxy.requests[0]["x-request-id"] == "abc"
                && fromTrustedProxy.responses[0]["x-request-id"] == "abc"
        )
    }

    @Test("a rewrite can use the route's regex captures")
    func groups() async throws {
        let route =
            "{match: {path_regex: \"/shop/([a-z]+)(/.*)?\"}, rewrite: {path: \"/${1}${2}\", host: \"${1}.internal\"}, pool: main}"
        let targets = ["/shop/a/b%20c%3Fd?q", "/shop/a", "/shop/a//b", "/shop/a/%C3%BC+%25"]
        let (responses, requests) = try await exchange(route, targets.map { get($0) })
        #expect(responses.map(\.status) == [200, 200, 200, 200])
        #expect(requests.map(\.target) == ["/a/b%20c%3Fd?q", "/a", "/a//b", "/a/%C3%BC+%25"])
        #expect(requests.allSatisfy { $0["host"] == "a.internal" && $0["x-forwarded-host"] == "a.example:81" })
    }

    @Test(
        "captured path parts keep their percent-encoding and parameters",
        arguments: [
            "projects/group%2Fname/issues", "a%20b", "what%3F.txt", "50%25.txt", "c%23.txt", "a+b", "%C3%BCber",
            "a%26b=c;d:e@f",
            "%5Bx%5D(1)", "a;v=1/b;w=2", "x//y", "%61%zz", "~a!$'*,",
        ]
    )
    func asSent(path: String) async throws {
        let routes = [
            #"{match: {path_regex: "/git/(.*)"}, rewrite: {path: "/${1}"}, request_headers: {set: {x-was: "${1}"}}, pool: main}"#,
            "{match: {path_prefix: /take}, rewrite: {path_prefix: /}, pool: main}",
            #"{match: {path_regex: "/old/(.*)"}, redirect: {path: "/new/${1}"}}"#,
            "{match: {path_prefix: /move}, redirect: {path_prefix: /new}}",
            #"{match: {path_prefix: /all}, redirect: {path: "/new${path}"}}"#,
            #"{match: {maps: {moved: {present: true}}}, respond: {status: 301, headers: {location: "${map:moved}"}}}"#,
        ]
        let backend = try Backend.responding()
        let maps = #"maps: {moved: {key: "${path}", regex: {"^/map/(.*)": "/new/${1}"}}}"#
        try await serve(routes: routes, pools: ["main": backend], rest: maps) { (node: RunningNode) async throws in
            for start in ["git", "take"] { #expect(try node.exchange(get("/\(start)/\(path)")).status == 200) }
            let locations = try ["old", "move", "map"].map {
                try node.exchange(get("/\($0)/\(path)"))["location"] ?? ""
            }
            #expect(
                locations.map { $0.replacing("http://a.example:81", with: "") }
                    == Array(repeating: "/new/\(path)", count: 3)
            )
            #expect(try node.exchange(get("/all/\(path)"))["location"] == "http://a.example:81/new/all/\(path)")
        }
        #expect(backend.requests.map(\.target) == ["/\(path)", "/\(path)"])
        #expect(backend.requests[0]["x-was"] == path)
    }

    @Test(
        "a rewrite or redirect can replace the query",
        arguments: [
            ("lang=de", "/a?x=1", "/a?lang=de"), ("\"\"", "/a?x=1", "/a"), ("lang=de", "/a", "/a?lang=de"),
            ("\"page=${1}&${query}\"", "/a%26b%2Fc?x=%20", "/a%26b%2Fc?page=a%26b%2Fc&x=%20"),
            ("\"page=${1}&${query}\"", "/a&b+c", "/a&b+c?page=a%26b%2Bc"),
            ("\"q=${query:a}\"", "/a?a=1%262+3", "/a?q=1%262%203"),
            (
                "{set: {page: \"${1}\", \"a b\": ü}}", "/a%26b?x=%41&page=1&y&%70age=2",
                "/a%26b?x=%41&y&page=a%26b&a%20b=%C3%BC"
            ),
            ("{remove: token}", "/a?token=x&b=1", "/a?b=1"), ("{remove: token}", "/a?token=x", "/a"),
            ("{remove: token}", "/a?token", "/a"), ("{remove: token}", "http://a.example:81?b", "/?b"),
        ]
    )
    func query(query: String, target: String, expected: String) async throws {
        let match = #"match: {path_regex: "/(.*)"}"#
        let (_, requests) = try await exchange("{\(match), rewrite: {query: \(query)}, pool: main}", [get(target)])
        #expect(requests.map(\.target) == [expected])
        let (responses, _) = try await exchange("{\(match), redirect: {query: \(query)}}", [get(target)])
        #expect(responses[0]["location"] == "http://a.example:81\(expected)")
    }

    @Test(
        "variables cannot turn a redirect into an open redirect",
        arguments: [
            ("/${query:to}", "/?to=/evil.example/", "/evil.example/"), ("/${query:to}", "/?to=%2F%2Fevil", "/evil"),
            ("${query:to}", "/?to=//evil", "/evil"),
            ("/x/${query:to}", "/?to=a%0d%0aSet-Cookie:b", "/x/a%0D%0ASet-Cookie%3Ab"),
            ("/${query:to}", "/?to=%5C%5Cevil", "/%5C%5Cevil"), ("/x${path}", "//a//b", "/x/a//b"),
            ("${path}", "//evil/a", "/evil/a"),
            ("/${query:to|/home}", "/", "/home"), ("/x${path}", "/a:b@c", "/x/a:b@c"),
            ("${query:to}/x", "/?to=/a/", "/a/x"),
        ]
    )
    func redirect(path: String, target: String, expected: String) async throws {
        let route = "{redirect: {path: \"\(path)\", strip_query: true}}"
        let (responses, _) = try await exchange(route, [get(target)])
        #expect(responses[0].status == 301 && responses[0]["location"] == "http://a.example:81\(expected)")
    }

    @Test("variables in URI headers are sanitized as in redirects")
    func location() async throws {
        let route = "{respond: {status: 302, headers: {location: \"${query:to}\"}}}"
        let targets = ["//evil", "https://evil/a", "%2F%5Cevil", "/a%0D%0ASet-Cookie:%20b=1", "/ok"]
        let (responses, _) = try await exchange(route, targets.map { get("/?to=\($0)") })
        #expect(
            responses.map { $0["location"] } == [
                "/evil", "https%3A/evil/a", "/%5Cevil", "/a%0D%0ASet-Cookie%3A%20b%3D1", "/ok",
            ]
        )
        #expect(responses.allSatisfy { $0["set-cookie"] == nil })
    }

    @Test(
        "values that produce an invalid host or a path traversal are rejected",
        arguments: [
            "rewrite: {host: \"${header:x-a}.internal\"}", "rewrite: {path: \"/public/${header:x-a}\"}",
        ]
    )
    func refused(rewrite: String) async throws {
        let route = "{\(rewrite), response_headers: {set: {x-b: \"${host}\"}}, pool: main}"
        let bad = ["a b/", "../admin", "..%2fadmin"].map { get("/", "X-A: \($0)") }
        let (responses, requests) = try await exchange(route, bad + [get("/", "X-A: ok")])
        #expect(responses.allSatisfy { $0["x-b"] == "a.example" })
        // Spaces and slashes are allowed in a path when escaped.
        let isPath = rewrite.contains("path")
        #expect(responses.map(\.status) == [isPath ? 200 : 400, 400, isPath ? 200 : 400, 200])
        #expect(requests.last.map { isPath ? $0.target : $0["host"] ?? "" } == (isPath ? "/public/ok" : "ok.internal"))
    }

    @Test(
        "values in a body are escaped for its content type",
        arguments: [
            ("text/html", "<b>&lt;i&gt;&quot;&#39;&amp;</b>"),
            ("application/json; charset=utf-8", "<b>\\u003ci>\\\"'&</b>"),
            ("text/plain", "<b><i>\"'&</b>"),
        ]
    )
    func pages(type: String, expected: String) async throws {
        let route = "{respond: {body: \"<b>${header:x-a}</b>\", headers: {content-type: \"\(type)\"}}}"
        let (responses, _) = try await exchange(route, [get("/", "X-A: <i>\"'&")])
        #expect(responses[0].text == expected)
        #expect(responses[0]["content-length"] == "\(expected.utf8.count)")
    }

    @Test("variables cannot inject header lines")
    func lines() async throws {
        let route =
            "{request_headers: {set: {x-q: \"${query:q}\"}}, response_headers: {set: {x-q: \"${query:q}\"}}, pool: main}"
        let (responses, requests) = try await exchange(route, [get("/?q=a%0D%0AX-Evil:%20b%00c")])
        #expect(requests[0]["x-q"] == "a  X-Evil: b c" && requests[0]["x-evil"] == nil)
        #expect(responses[0]["x-q"] == "a  X-Evil: b c" && responses[0]["x-evil"] == nil)
    }
}
