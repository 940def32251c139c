import Testing

@testable import ApusConfiguration
@testable import Containers

/// Commonly used Traefik labels.
@Suite struct TraefikLabelTests {
    /// The routes and errors for a router `shop`, with extra labels under `traefik.http.`.
    private func routes(_ rule: String, _ labels: [String: String] = [:]) throws -> (routes: String, errors: [String]) {
        var all = ["traefik.enable": "true", "traefik.http.routers.shop.rule": rule]
        for (label, value) in labels { all["traefik.http.\(label)"] = value }
        let sample = try LabelResult(.web(all))
        let routes = sample.fragment.wholeMatch(of: #/.*?listeners: \{web: \{routes: \[(.*)\]\}\}\}/#).map {
            String($0.output.1)
        }
        return (routes ?? sample.fragment, sample.diagnostics)
    }

    /// The only route and the errors for a router with one middleware.
    private func route(with kind: String, _ options: [String: String]) throws -> (routes: String, errors: [String]) {
        var labels = ["routers.shop.middlewares": "m@docker"]
        for (option, value) in options {
            labels["middlewares.m.\(kind)\(option.isEmpty ? "" : ".")\(option)"] = value
        }
        return try routes("Host(`shop.test`)", labels)
    }

    // MARK: Rules

    @Test(arguments: [
        ("Host(`shop.test`)", ["{match: {host: shop.test}, pool: web}"]),
        ("\"Host(`shop.test`)\"", ["{match: {host: shop.test}, pool: web}"]),
        ("Host(`a.test`, `b.test`)", ["{match: {host: [a.test, b.test]}, pool: web}"]),
        ("Host(\"a.test\") || Host(`b.test`)", ["{match: {host: [a.test, b.test]}, pool: web}"]),
        ("Host(`a.test`) && PathPrefix(`/api`)", ["{match: {host: a.test, path_prefix: /api}, pool: web}"]),
        (
            "Host(`a.test`) && (Path(`/a`) || PathPrefix(`/b/`))",
            ["{match: {host: a.test, path: /a}, pool: web}", "{match: {host: a.test, path_prefix: /b}, pool: web}"]
        ),
        ("PathPrefix(`/`)", ["{pool: web}"]),
        ("Host(`a.test`) && Method(`get`)", ["{match: {host: a.test, methods: GET}, pool: web}"]),
        (
            "Host(`a.test`) && Header(`X-Team`, `red`) && Query(`v=2`)",
            ["{match: {host: a.test, headers: {x-team: red}, query: {v: 2}}, pool: web}"]
        ),
        (
            "Host(`a.test`) && !PathPrefix(`/in`)",
            ["{match: {host: a.test, path_regex: (?!/in.*$).*}, pool: web}"]
        ),
        (
            "HostRegexp(`{sub:[a-z]+}.a.test`)",
            ["{match: {headers: {host: {regex: (?i)(?:[a-z]+)\\.a\\.test(?::[0-9]+)?}}}, pool: web}"]
        ),
        ("ClientIP(`10.0.0.0/8`)", ["{match: {client: 10.0.0.0/8}, pool: web}"]),
        (#"PathRegexp("^/a\\.b\d$")"#, [#"{match: {path_regex: /a\.b\d}, pool: web}"#]),
        (#"PathRegexp(`^/a\.b\d$`)"#, [#"{match: {path_regex: /a\.b\d}, pool: web}"#]),
    ])
    func rulesBecomeMatches(rule: String, routes: [String]) throws {
        let found = try self.routes(rule)
        #expect(found.routes == routes.joined(separator: ", "))
        #expect(found.errors == [])
    }

    @Test(arguments: [
        ("Host(shop.test)", "must have its values in backticks, such as Host(`shop.example.com`)"),
        ("Host(`shop.test`", "lacks ) at its end"),
        ("Host(`https://shop.test`)", "must have a host without scheme and path, got \"https://shop.test\""),
        ("Host(`shop.test`) PathPrefix(`/a`)", "has a syntax error at \"PathPrefix(`/a`)\""),
        ("HostSNI(`*`)", "has the unknown matcher \"HostSNI\""),
        (String(repeating: "(", count: 40), "is nested too deeply"),
    ])
    func anInvalidRuleIsReported(rule: String, message: String) throws {
        let found = try routes(rule)
        #expect(found.routes == "0 parts")
        #expect(found.errors == ["container shop-web-1: error: traefik.http.routers.shop.rule: \(message)"])
    }

    @Test func priorityDecidesWhichRouterComesFirst() throws {
        let labels = [
            "traefik.http.routers.a.rule": "Host(`a.test`)", "traefik.http.routers.b.rule": "Host(`bb.test`)",
            "traefik.http.routers.c.rule": "Host(`c.test`)", "traefik.http.routers.c.priority": "100",
        ]
        let hosts = try LabelResult(.web(labels)).fragment.matches(of: #/host: (\w+)/#).map { String($0.output.1) }
        #expect(hosts == ["c", "bb", "a"])
    }

    @Test func aProtectedRouterWithoutARuleClosesTheOthers() throws {
        let labels = ["routers.sohp.middlewares": "m", "middlewares.m.basicauth.users": "a:hash"]
        let found = try routes("Host(`a.test`)", labels)
        #expect(found.routes == "{match: {host: a.test}, respond: {status: 503}}")
        #expect(found.errors.count == 1 && found.errors[0].contains("has no rule; add traefik.http.routers.sohp.rule"))
    }

    // MARK: Services and entry points

    @Test(arguments: [["routers.shop.entrypoints": "web"], [:]])
    func aPlaintextRouterDoesNotBypassTheTLSRouter(entryPoint: [String: String]) throws {
        let labels = entryPoint.merging([
            "routers.x-tls.rule": "Host(`a.test`)", "routers.x-tls.tls": "true", "routers.x-tls.middlewares": "auth",
            "middlewares.auth.basicauth.users": "a:hash",
        ]) { $1 }
        let guarded = "{basic_auth: {users: {a: hash}}, match: {host: a.test}, pool: web}"
        for rule in ["Host(`a.test`)", "Host(`a.test`) && PathPrefix(`/x`)"] {
            let all = labels.map { ("traefik.http.\($0)", $1) } + [("traefik.http.routers.shop.rule", rule)]
            let first = try #require(LabelResult(.web(Dictionary(uniqueKeysWithValues: all))).routes.first)
            #expect(first.authentication != nil && first.match.path == nil)
        }
        let redirect = ["routers.shop.middlewares": "to", "middlewares.to.redirectscheme.scheme": "https"]
        let found = try routes("Host(`a.test`)", labels.merging(redirect) { $1 })
        #expect(found.routes == "{match: {host: a.test}, redirect: {scheme: https, status: 307}}, \(guarded)")
        #expect(found.errors == [])
    }

    @Test func aPlaintextRouterThatRedirectsServesHTTPSOnlyForNamedHosts() throws {
        let labels = [
            "routers.shop.entrypoints": "web", "routers.shop.middlewares": "to",
            "middlewares.to.redirectscheme.scheme": "https",
        ]
        for (rule, serves) in [("Host(`a.test`)", true), ("PathPrefix(`/`)", false), ("HostRegexp(`.+`)", false)] {
            let found = try routes(rule, labels).routes
            #expect(found.contains("redirect: ") && found.contains("pool: web") == serves)
        }
    }

    @Test func aNoopRouterOnlyRedirects() throws {
        let found = try routes(
            "Host(`a.test`)",
            [
                "routers.shop.service": "noop@internal", "routers.shop.middlewares": "to",
                "middlewares.to.redirectscheme.scheme": "https",
            ]
        )
        #expect(found.routes == "{match: {host: a.test}, redirect: {scheme: https, status: 307}}")
        #expect(found.errors == [])
    }

    @Test func aRouterWithAMissingServiceDoesNotFallThrough() throws {
        let found = try routes(
            "Host(`a.test`) && PathPrefix(`/in`)",
            ["routers.shop.service": "none", "routers.all.rule": "Host(`a.test`)"]
        )
        #expect(
            found.routes
                == "{match: {host: a.test, path_prefix: /in}, respond: {status: 503}}, "
                + "{match: {host: a.test, path_regex: /in.*}, respond: {status: 503}}, {match: {host: a.test}, pool: web}"
        )
        #expect(found.errors.count == 1 && found.errors[0].contains("error: traefik.http.routers.shop.service: "))
    }

    @Test func aServiceSetsPortAndPoolOptions() throws {
        let sample = try LabelResult(
            .web([
                "traefik.http.routers.shop.rule": "Host(`a.test`)", "traefik.http.routers.shop.tls.certresolver": "le",
                "traefik.http.routers.shop.entrypoints": "websecure",
                "traefik.http.services.shop.loadbalancer.server.port": "9000",
                "traefik.http.services.shop.loadBalancer.healthCheck.path": "/up",
                "traefik.http.services.shop.loadbalancer.healthcheck.timeout": "3",
                "traefik.http.services.shop.loadbalancer.sticky.cookie": "true",
            ])
        )
        let pool =
            "{health_check: {path: /up, timeout: 3s}, sticky: {cookie: {}}, "
            + "backends: [{name: shop-web-1, address: 172.18.0.1:9000}]}"
        #expect(
            sample.fragments == [
                "service web of shop: {pools: {web: \(pool)}, "
                    + "listeners: {web: {routes: [{match: {host: a.test}, pool: web}]}}}"
            ]
        )
        #expect(sample.diagnostics == [])
    }

    @Test func eachServiceBecomesAPool() throws {
        let labels = [
            "routers.shop.service": "shop", "routers.admin.rule": "Host(`admin.test`)",
            "routers.admin.service": "admin",
            "services.shop.loadbalancer.server.port": "80", "services.admin.loadbalancer.server.port": "81",
        ]
        let found = try routes("Host(`a.test`)", labels)
        #expect(
            found.routes == "{pool: web-admin, match: {host: admin.test}}, {pool: web-shop, match: {host: a.test}}"
        )
    }

    @Test func anUnknownEntryPointHasNoFallback() throws {
        #expect(try routes("Host(`a.test`)", ["routers.shop.entrypoints": "office"]).routes == "0 parts")
        let inside = try routes("Host(`a.test`)", ["routers.shop.entrypoints": "inside"])
        #expect(inside.routes.contains("listeners: {inside: {"))
    }

    // MARK: Middlewares

    @Test(arguments: [
        ("compress", ["": "true"], "compression: true"),
        (
            "basicauth", ["users": "a:$apr1$x$y,b:$2y$05$z", "realm": "Shop"],
            "basic_auth: {realm: Shop, users: {a: $apr1$x$y, b: $2y$05$z}}"
        ),
        (
            "ratelimit", ["average": "100", "burst": "50", "period": "1m"],
            "rate_limit: {key: client_ip, requests: 100, burst: 50, per: 1m}"
        ),
        ("ratelimit", ["average": "9", "period": "10"], "rate_limit: {key: client_ip, requests: 9, per: 10s}"),
        (
            "headers", ["customrequestheaders.X-One": "1", "framedeny": "true", "customresponseheaders.Server": ""],
            "request_headers: {set: {x-one: 1}}, response_headers: {remove: server, set: {X-Frame-Options: DENY}}"
        ),
        (
            "headers", ["stsseconds": "60", "stsincludesubdomains": "true"],
            "response_headers: {set: {Strict-Transport-Security: max-age=60; includeSubDomains}}"
        ),
        (
            "headers", ["accesscontrolalloworiginlist": "https://a.test,https://b.test", "accesscontrolmaxage": "100"],
            "cors: {origins: [https://a.test, https://b.test], max_age: 100s}"
        ),
    ])
    func middlewaresBecomeKeys(kind: String, options: [String: String], keys: String) throws {
        let found = try route(with: kind, options)
        #expect(found.errors == [])
        #expect(found.routes == "{\(keys), match: {host: shop.test}, pool: web}")
    }

    @Test func ipAllowListRestrictsClients() throws {
        let rejection = "{match: {host: shop.test}, respond: {status: 403}}"
        let found = try route(with: "ipallowlist", ["sourcerange": "10.0.0.0/8, 192.0.2.1"])
        #expect(
            found.routes == "{match: {host: shop.test, client: [10.0.0.0/8, 192.0.2.1]}, pool: web}, \(rejection)"
        )
        #expect(found.errors == [])
        let wrong = try route(with: "ipwhitelist", ["sourcerange": "office"])
        #expect(wrong.routes == rejection)
        #expect(wrong.errors.count == 1 && wrong.errors[0].contains("error: traefik.http.middlewares.m.ipwhitelist.s"))
    }

    @Test func redirectsComeBeforeTheRoute() throws {
        let last = "{match: {host: shop.test}, pool: web}"
        let scheme = try route(with: "redirectscheme", ["scheme": "https", "permanent": "true"])
        #expect(scheme.routes == "{match: {host: shop.test}, redirect: {scheme: https, status: 308}}, \(last)")
        let host = try route(
            with: "redirectregex",
            ["regex": "^https?://shop\\.test/(.*)", "replacement": "https://www.shop.test/${1}"]
        )
        let target = "{scheme: https, host: www.shop.test, status: 307}"
        #expect(host.routes == "{match: {host: shop.test}, redirect: \(target)}, \(last)")
        let other = try route(with: "redirectregex", ["regex": "^.*(a|b)$", "replacement": "https://x.test/$1"])
        #expect(other.routes == last)
        #expect(
            other.errors.count == 1
                && other.errors[0].contains("warning: traefik.http.middlewares.m.redirectregex.regex")
        )
    }

    @Test func theCommonRedirectRegexStripsWWW() throws {
        let found = try routes(
            "Host(`shop.test`) || Host(`www.shop.test`)",
            [
                "routers.shop.middlewares": "m", "middlewares.m.redirectregex.regex": "^https?://www\\.(.*)",
                "middlewares.m.redirectregex.replacement": "https://${1}",
            ]
        )
        #expect(
            found.routes
                == "{match: {host: www.shop.test}, redirect: {scheme: https, host: shop.test, status: 307}}, "
                + "{match: {host: [shop.test, www.shop.test]}, pool: web}"
        )
    }

    @Test func prefixesAreStripped() throws {
        let strip = ["routers.shop.middlewares": "s", "middlewares.s.stripprefix.prefixes": "/api"]
        func stripped(_ path: String, to new: String) -> String {
            "{match: {host: a.test, path_prefix: \(path)}, rewrite: {path_prefix: \(new)}, "
                + "request_headers: {set: {X-Forwarded-Prefix: /api}}, pool: web}"
        }
        #expect(try routes("Host(`a.test`) && PathPrefix(`/api`)", strip).routes == stripped("/api", to: "/"))
        #expect(try routes("Host(`a.test`) && PathPrefix(`/api/v1`)", strip).routes == stripped("/api/v1", to: "/v1"))
        let rest = "{match: {host: a.test}, pool: web}"
        #expect(try routes("Host(`a.test`)", strip).routes == "\(stripped("/api", to: "/")), \(rest)")
    }

    @Test func aPrefixIsAddedAfterAnotherIsStripped() throws {
        let labels = [
            "routers.shop.middlewares": "s,a", "middlewares.s.stripprefix.prefixes": "/old",
            "middlewares.a.addprefix.prefix": "/new",
        ]
        let found = try routes("PathPrefix(`/old`)", labels)
        #expect(found.routes.contains("rewrite: {path_prefix: /new}") && found.errors == [])
    }

    @Test func anAverageOfZeroIsNoLimit() throws {
        #expect(try route(with: "ratelimit", ["average": "0"]).routes == "{match: {host: shop.test}, pool: web}")
    }

    @Test func forwardAuthMayUseAnotherProject() throws {
        let address = "http://authelia:9091/api/authz/forward-auth"
        let authelia = Container(
            name: "authelia",
            labels: [
                "traefik.http.middlewares.auth.forwardauth.address": address,
                "traefik.http.middlewares.auth.forwardAuth.maxResponseBodySize": "8192",
            ],
            networks: [.init(name: "proxy", address: "172.19.0.5", isSharedWithNode: true)],
            exposedTCPPorts: [],
            isReady: true,
            creationTime: 9
        )
        let labels = [
            "traefik.http.routers.shop.rule": "Host(`a.test`)", "traefik.http.routers.shop.middlewares": "auth@docker",
        ]
        let sample = try LabelResult(.web(labels), authelia)
        #expect(sample.diagnostics == [])
        #expect(sample.fragment.contains("web-authelia-9091: {backends: [{name: authelia, address: 172.19.0.5:9091}]}"))
        #expect(sample.fragment.contains("forward_auth: {pool: web-authelia-9091, path: /api/authz/forward-auth}"))
        // The route is blocked while the auth service is missing.
        let alone = try LabelResult(.web(labels))
        #expect(alone.fragment.hasSuffix("routes: [{match: {host: a.test}, respond: {status: 503}}]}}}"))
        #expect(
            alone.diagnostics.count == 1
                && alone.diagnostics[0].contains("error: traefik.http.routers.shop.middlewares: ")
        )
    }

    @Test func aContainersOwnMiddlewareComesBeforeAnothersOfThatName() throws {
        func labels(_ name: String) -> [String: String] {
            [
                "traefik.http.routers.\(name).rule": "Host(`\(name).test`)",
                "traefik.http.routers.\(name).middlewares": "auth",
                "traefik.http.middlewares.auth.basicauth.users": "\(name):hash",
            ]
        }
        let wiki = Container(
            name: "wiki",
            labels: labels("wiki"),
            networks: [],
            exposedTCPPorts: [],
            isReady: false,
            creationTime: 0
        )
        #expect(try LabelResult(.web(labels("shop")), wiki).fragments.contains { $0.contains("users: {shop: hash}") })
    }

    @Test(arguments: [
        ("digestauth", "users", "a:b:c"), ("ipallowlist", "ipstrategy.depth", "1"), ("plugin", "waf.mode", "on"),
        ("basicauth", "usersfile", "/etc/users"), ("forwardauth", "address", "https://login.test/auth"),
        ("headers", "allowedhosts", "a.test"), ("inflightreq", "amount", "5"), ("basicauth", "users", "alice"),
        ("basicauth", "removeheader", "true"), ("forwardauth", "trustforwardheader", "true"),
    ])
    func unsupportedAccessControlFailsClosed(kind: String, option: String, value: String) throws {
        let found = try route(with: kind, [option: value])
        #expect(found.routes == "{match: {host: shop.test}, respond: {status: 503}}")
        #expect(
            found.errors.contains { $0.hasPrefix("container shop-web-1: error: traefik.http.middlewares.m.\(kind).") }
        )
    }

    @Test func otherUnsupportedMiddlewaresAreIgnored() throws {
        let found = try route(with: "retry", ["attempts": "3"])
        #expect(found.routes == "{match: {host: shop.test}, pool: web}")
        #expect(
            found.errors.count == 1
                && found.errors[0].contains(": warning: traefik.http.middlewares.m.retry.attempts: ")
        )
    }

    @Test func variablesAreNotExpanded() throws {
        let env = try route(with: "headers", ["customrequestheaders.x-a": "${env:HOME} ${file:/etc/hostname}"])
        #expect(env.routes.contains("x-a: ${env:HOME} ${file:/etc/hostname}"))
        let value = try route(with: "headers", ["customrequestheaders.x-a": "${client_ip}"])
        #expect(!value.routes.contains("client_ip"))
        #expect(value.errors.count == 1)
    }

    @Test func apusLabelsReplaceTraefikLabels() throws {
        let sample = try LabelResult(
            .web(["traefik.http.routers.shop.rule": "Host(`a.test`)", "apus.route.match.host": "b.test"])
        )
        #expect(sample.fragment.contains("match: {host: b.test}") && !sample.fragment.contains("a.test"))
    }
}
