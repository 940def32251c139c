import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct RouteActionTests {
    private func route(_ line: String) throws -> Route {
        let configuration = try load(Sample.routes(line))
        return try #require(configuration.listeners.first?.routes.first)
    }

    @Test func theRedirectToHTTPSIsOneLine() throws {
        let route = try route("- redirect: {scheme: https}")
        #expect(route == Route(match: .init(), target: .redirect(.init(scheme: "https"))))
    }

    @Test func allRedirectKeysAreParsed() throws {
        let route = try route(
            "- {match: {path_prefix: /a/}, redirect: {scheme: http, host: B.example, port: 81, path_prefix: /b/, status: "
                + "308, strip_query: true}}"
        )
        let expected = Route.Redirect(
            status: 308,
            scheme: "http",
            host: "b.example",
            port: 81,
            path: .prefix("/b"),
            stripsQuery: true
        )
        #expect(route.target == .redirect(expected))
    }

    @Test func allDirectResponseKeysAreParsed() throws {
        let route = try route(#"- respond: {status: 503, body: "no\n", headers: {Retry-After: 5, x-a: [b, "c d"]}}"#)
        let lines = [("Retry-After", "5"), ("x-a", "b"), ("x-a", "c d")].map { Route.HeaderLine(name: $0, value: $1) }
        #expect(route.target == .respond(.init(status: 503, body: "no\n", headers: lines)))
        #expect(try self.route("- respond: {}").target == .respond(.init()))
    }

    @Test func readinessIsTheOnlyNamedResponse() throws {
        #expect(try route("- respond: readiness").target == .respond(.init(reportsReadiness: true)))
        #expect(throws: (any Error).self) { try route("- respond: ready") }
    }

    @Test func aSplitHasWeightsAndAKey() throws {
        let yaml = Sample.routes("- {pools: [{pool: a, weight: 95}, {pool: b}], split_key: {cookie: user}}")
            .replacing("  api:\n", with: "  a: {backends: [10.0.0.1:1]}\n  b:\n")
        let route = try #require(try load(yaml).listeners.first?.routes.first)
        let shares = [Route.WeightedTarget(poolIndex: 0, weight: 95), Route.WeightedTarget(poolIndex: 1, weight: 1)]
        #expect(route.target == .split(shares, key: .cookie("user")))
    }

    @Test func allActionsAreParsed() throws {
        let route = try route(
            """
            - {match: {path_prefix: /}, pool: api, rewrite: {path: /x, host: "[::1]:80"}, request_headers: {set: {A: 1}, \
            add: {b: 2}, remove: C}, response_headers: {remove: [server, Via]}, mirror: {pool: api, percent: 5, \
            body_size: 1KiB}, timeouts: {response: 1s, idle: 2s, body: 3s}, limits: {body_size: unlimited}}
            """
        )
        var expected = Route(match: .init(path: .prefix("/")), pool: 0)
        expected.rewrite = .init(path: .whole("/x"), host: "[::1]:80")
        expected.requestHeaders = .init(
            set: [.init(name: "A", value: "1")],
            add: [.init(name: "b", value: "2")],
            remove: ["c"]
        )
        expected.requestHeaders.removedVariants = .all
        expected.responseHeaders = .init(remove: ["server", "via"])
        expected.mirror = .init(poolIndex: 0, percent: 5, maxBodyBytes: 1_024)
        expected.timeouts = .init(response: .seconds(1), idle: .seconds(2), body: .seconds(3))
        expected.limits = .init(bodySize: .unlimited)
        #expect(route == expected)
    }

    @Test(arguments: [
        ("upgrades: off", [String]()), ("upgrades: Chat", ["chat"]),
        ("upgrades: [websocket, SPDY/3.1]", ["websocket", "spdy/3.1"]),
    ])
    func upgradeProtocolsAreParsed(_ line: String, _ names: [String]) throws {
        #expect(try load(Sample.listener(line)).listeners.first?.allowedUpgradeProtocols == names)
        #expect(try route("- {pool: api, \(line)}").allowedUpgradeProtocols == names)
    }

    @Test func webSocketsAreAllowedByDefault() throws {
        let configuration = try load(Sample.minimal)
        #expect(configuration.listeners.first?.allowedUpgradeProtocols == ["websocket"])
        #expect(configuration.listeners.first?.routes.first?.allowedUpgradeProtocols == nil)
        #expect(configuration.pools.first?.timeouts.tunnel == .seconds(3_600))
        #expect(try load(Sample.pool("timeouts: {tunnel: 5m}")).pools.first?.timeouts.tunnel == .seconds(300))
        #expect(try route("- {pool: api, timeouts: {tunnel: 5m}}").timeouts.tunnel == .seconds(300))
    }

    @Test(arguments: [
        (
            "{json_pointer: /a~1b/~0/0, equals: x}", Route.Body.Selector.json(pointer: ["a/b", "~", "0"]),
            Route.Body.Test.text("x")
        ),
        ("{json_pointer: \"\", equals: -1.5e3}", .json(pointer: []), .literal("-1.5e3")),
        ("{json_pointer: /, equals: \"5\"}", .json(pointer: [""]), .text("5")),
        ("{json_pointer: /a, equals: null}", .json(pointer: ["a"]), .literal("null")),
        ("{json_pointer: /a, equals: 05}", .json(pointer: ["a"]), .text("05")),
        ("{json_pointer: /a, present: false}", .json(pointer: ["a"]), .present(false)),
        ("{form_field: a, equals: 5}", .form(name: "a"), .text("5")),
        ("{form_field: a, prefix: b}", .form(name: "a"), .prefix("b")), ("{regex: a.b}", .whole, .regex("a.b")),
    ])
    func aConditionOnTheBodyIsRead(_ text: String, _ bodySelector: Route.Body.Selector, _ test: Route.Body.Test) throws
    {
        let route = try route("- {match: {body: \(text)}, pool: api}")
        #expect(route.match.body == Route.Body(selector: bodySelector, test: test, maxBodyBytes: nil))
    }
}

@Suite struct RemovedCookieTests {
    @Test(arguments: [
        ("_ga*", true), ("a[b]", true), ("*", true), ("*_ga", false), ("a;b", false), ("a=1", false), ("", false),
    ])
    func namesAndPrefixes(name: String, isValid: Bool) {
        let found = failures(of: Sample.routes("- {pool: api, request_headers: {remove_cookies: '\(name)'}}"))
        #expect(found.count == (isValid ? 0 : 1), "\(found)")
    }

    @Test func responsesHaveNone() {
        let found = failures(of: Sample.routes("- {pool: api, response_headers: {remove: a, remove_cookies: a}}"))
        #expect(found.count == 1 && found[0].contains("unknown key"), "\(found)")
    }
}
