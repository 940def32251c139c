import Testing

@testable import ApusConfiguration
@testable import Containers

/// Traefik routers of different containers compete by priority.
@Suite struct TraefikRouteSorterTests {
    private let host = "Host(`a.test`)"
    private let api = "Host(`a.test`) && PathPrefix(`/api`)"
    private let gate = ["priority": "1000", "middlewares": "auth"]

    /// A container with one router; lower numbers are older.
    private func container(_ number: Int, _ rule: String, _ options: [String: String] = [:]) -> Container {
        var labels = [
            "com.docker.compose.service": "s\(number)", "traefik.enable": "true",
            "traefik.http.middlewares.auth.basicauth.users": "a:hash",
        ]
        for (key, value) in options.merging(["rule": rule, "entrypoints": "web"], uniquingKeysWith: { own, _ in own })
        where !value.isEmpty {
            labels["traefik.http.routers.r\(number).\(key)"] = value
        }
        return .web(number, labels)
    }

    /// The number of each route's container, in matching order.
    private func order(_ result: LabelResult) -> [Int] {
        result.routes.compactMap { $0.limitCounterName?.first(where: \.isNumber)?.wholeNumberValue }
    }

    @Test func priorityDecidesBetweenEqualHostsAndPaths() throws {
        let result = try LabelResult(
            container(1, host, ["priority": "-1"]),
            container(2, host),
            container(3, host + " && Header(`X`, `1`)")
        )
        #expect(order(result) == [3, 2, 1] && result.differences == [])
    }

    @Test func anUnreadyContainerYieldsUnlessItRestrictsAccess() throws {
        for (options, expected) in [([:], [1, 2]), (gate, [2, 1])] {
            var unready = container(2, host, options)
            unready.isReady = false
            #expect(order(try LabelResult(container(1, host, ["priority": "1"]), unready)) == expected)
        }
    }

    @Test(arguments: ["Host(`a.test`)", "HostRegexp(`.+`)", "PathPrefix(`/`)", "Method(`POST`)", "!Method(`GET`)"])
    func accessControlPrecedesMoreSpecificRouters(rule: String) throws {
        #expect(order(try LabelResult(container(1, host), container(2, api), container(3, rule, gate))) == [3, 2, 1])
    }

    @Test func apusLabelsDoNotOvertakeADeferredRoute() throws {
        let native = Container.web(1, ["com.docker.compose.service": "s1", "apus.route.match.host": "a.test"])
        #expect(order(try LabelResult(native, container(2, api), container(3, "Method(`POST`)", gate))) == [3, 2, 1])
    }

    @Test func aPlaintextRouterDoesNotCaptureHTTPSSites() throws {
        let secure = container(1, host, ["tls": "true"])
        #expect(order(try LabelResult(secure, container(2, "HostRegexp(`.+`)", gate), usesTLS: true)) == [1, 2])
    }

    @Test(arguments: [true, false]) func accessControlExtendsToListenersThatNeedIt(competes: Bool) throws {
        let everywhere = container(1, host, gate.merging(["entrypoints": ""]) { $1 })
        let result = try LabelResult(
            everywhere,
            container(2, competes ? api : "Host(`b.test`)", ["entrypoints": "inside"])
        )
        #expect(result.fragments[0].contains("inside: {") == competes)
    }

    @Test(arguments: [["tls": "true"], ["entrypoints": "websecure"]])
    func anHTTPSRouterDoesNotBypassAccessControlForPlaintext(options: [String: String]) throws {
        let secure = container(1, host, options.merging(["priority": "2000"]) { $1 })
        let (protected, exception) = (container(2, host, gate), container(3, host, ["priority": "1500"]))
        let result = try LabelResult(secure, protected, exception)
        #expect(order(result) == [3, 2, 1, 3, 2])
        #expect(result.routes.map(\.match.headers.count) == [1, 1, 0, 0, 0])
        #expect(order(try LabelResult(secure, protected, exception, usesTLS: true)) == [1, 3, 2])
    }

    @Test(arguments: [("", [2, 1]), ("true", [1, 2])])
    func onlyATLSRouterOutranksAProtectedTLSRouter(tls: String, expected: [Int]) throws {
        let open = container(1, api, ["priority": "2000", "entrypoints": "", "tls": tls])
        let protected = container(2, host, gate.merging(["tls": "true"]) { $1 })
        #expect(order(try LabelResult(open, protected, usesTLS: true)) == expected)
    }

    @Test func anUndefinedMiddlewareRedirectsPlaintextToTheHTTPSRouter() throws {
        let (plain, secure) = (container(1, host, ["middlewares": "auth@file"]), container(2, host, ["tls": "true"]))
        #expect(try LabelResult(plain, secure).fragments[0].contains("scheme: https"))
        #expect(try !LabelResult(plain).fragments[0].contains("scheme: https"))
    }

    @Test(arguments: [("office", true), ("auth", false), ("office,auth", false)])
    func aRouterWithoutTLSNeedsTheChecksOfTheTLSRouter(middlewares: String, isBlocked: Bool) throws {
        var plain = container(1, api, ["priority": "2000", "entrypoints": "", "middlewares": middlewares])
        plain.labels["traefik.http.middlewares.office.ipallowlist.sourcerange"] = "10.0.0.0/8"
        let result = try LabelResult(plain, container(2, host, gate.merging(["tls": "true"]) { $1 }), usesTLS: true)
        #expect(result.fragments[0].contains("pool: s1") != isBlocked)
        #expect(result.diagnostics.joined().contains("503 over TLS") == isBlocked)
    }

    @Test func anUndefinedMiddlewareKeepsPlaintextFromAnOpenRouter() throws {
        var site = container(1, host, ["priority": "1000", "middlewares": "auth@file"])
        site.labels["traefik.http.routers.open.rule"] = host
        let result = try LabelResult(site)
        #expect(result.routes.map(\.match.headers.count) == [1, 0, 0])
        #expect(result.fragment.contains("scheme: https"))
    }

    @Test func aFinalSlashIsRequiredBeforeAccessControl() throws {
        let result = try LabelResult(
            container(1, host + " && PathPrefix(`/open/`)"),
            container(2, host, ["middlewares": "auth"])
        )
        #expect(result.routes.map(\.match.path) == [.regex("/open/(.*)"), nil])
    }

    @Test func aDisabledContainerDoesNotReplaceAMiddleware() throws {
        let users = "traefik.http.middlewares.auth.basicauth.users"
        var user = container(3, api, gate)
        user.labels[users] = nil
        let result = try LabelResult(.web(1, ["traefik.enable": "false", users: "old:hash"]), container(2, host), user)
        #expect(result.fragments[1].contains("users: {a: hash}"))
    }

    @Test func aNegationAppliesToAllOccurrences() throws {
        let match = try #require(LabelResult(container(1, "!Header(`X`, `1`) && QueryRegexp(`v`, `2`)")).routes.last)
            .match
        #expect((match.headers + match.query).map(\.appliesToAllOccurrences) == [true, false])
    }

    @Test(arguments: [("/a,/a/b", 1), ("/a/b,/a", 0)])
    func aShadowedStripPrefixIsReported(prefixes: String, warnings: Int) throws {
        var site = container(1, host, ["middlewares": "strip"])
        site.labels["traefik.http.middlewares.strip.stripprefix.prefixes"] = prefixes
        #expect(try LabelResult(site).differences.count == warnings)
    }

    @Test func differencesAreReported() throws {
        for (second, words) in [
            (container(2, host), "already used by"), (container(2, api, ["priority": "1"]), "more specific"),
        ] {
            let result = try LabelResult(container(1, host), second)
            #expect(result.routes.count == 2 && result.differences.map { $0.contains(words) } == [true])
        }
    }

    @Test func openRoutersKeepTheirOrderBelowAProtectedTLSRouter() throws {
        let older = container(1, api, ["priority": "2000", "entrypoints": ""])
        let newer = container(2, api, ["priority": "3000", "entrypoints": ""])
        let protected = container(3, host, gate.merging(["tls": "true"]) { $1 })
        #expect(order(try LabelResult(older, newer, protected, usesTLS: true)) == [3, 2, 1])
    }

    @Test(arguments: [["tls.options": "mutual@file"], ["tls": "true", "middlewares": "hosts"]])
    func anOpenRouterDoesNotBypassUnsupportedChecksOfATLSRouter(options: [String: String]) throws {
        var protected = container(2, host, options)
        protected.labels["traefik.http.middlewares.hosts.headers.allowedhosts"] = "b.test"
        let open = container(1, api, ["priority": "2000", "entrypoints": ""])
        #expect(order(try LabelResult(open, protected, usesTLS: true)) == [2, 1])
    }

    @Test(arguments: ["auth", "auth@file"])
    func aProtectedRouterWithoutEntryPointsKeepsItsHTTPSRequests(middleware: String) throws {
        var site = container(1, host + " && Header(`X`, `1`)", ["entrypoints": "", "middlewares": middleware])
        site.labels["traefik.http.routers.open.rule"] = host
        site.labels["traefik.http.routers.open.tls"] = "true"
        #expect(try LabelResult(site, usesTLS: true).routes.map(\.match.headers.count) == [1, 0])
    }
}
