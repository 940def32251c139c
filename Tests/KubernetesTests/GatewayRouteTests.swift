import ApusConfiguration
import FoundationEssentials
import Testing

@testable import Kubernetes

@Suite("Gateway API routes")
struct GatewayRouteTests {
    private var world: KubernetesFixture

    init() throws {
        world = try KubernetesFixture.withGateways()
        try world.gateway()
    }

    /// The only route of a rule with these filters.
    private mutating func filtered(_ filters: String, more: String = "") throws -> Route {
        try world.route("shop/a", #"{"filters": [\#(filters)], \#(KubernetesFixture.toWeb)\#(more)}"#)
        return try #require(try world.settle().gatewayRoutes.first)
    }

    @Test("orders rules across routes by host, path, method, headers, query and age")
    mutating func order() throws {
        let field = #"[{"name": "a", "value": "1"}]"#
        let matches = [
            #""path": {"type": "Exact", "value": "/a"}"#, #""path": {"type": "RegularExpression", "value": "/.*"}"#,
            #""path": {"value": "/a/b"}"#, #""path": {"value": "/a"}"#, #""method": "GET""#,
            #""headers": [{"name": "a", "value": "1"}, {"name": "b", "value": "1"}]"#,
            #""headers": \#(field), "queryParams": \#(field)"#,
            #""headers": [{"name": "a", "value": "1"}, {"name": "A", "value": "2"}]"#, #""queryParams": \#(field)"#, "",
        ]
        for (index, match) in matches.enumerated().reversed() {
            try world.route("shop/r\(index)", #"{"matches": [{\#(match)}], \#(KubernetesFixture.toWeb)}"#)
        }
        try world.route("shop/a-younger")
        try world.route("shop/wild", hosts: ["*.test"])
        try world.route("shop/host", hosts: ["a.test"])
        let outcome = try world.settle()
        let names = ["host", "wild"] + matches.indices.map { "r\($0)" } + ["a-younger"]
        #expect(outcome.targets(of: outcome.gatewayRoutes) == names.map { "web.80@\($0).shop_http" })
        #expect(outcome.diagnostics == [] && outcome.ports == ["shop/web:80"])
    }

    @Test("a broader listener's route gets no requests for a more specific listener")
    mutating func isolation() throws {
        try world.gateway(
            "shop/gate",
            #"\#(KubernetesFixture.http), {"name": "own", "port": 80, "protocol": "HTTP", "hostname": "*.a.test"}"#
        )
        try world.route("shop/wide", hosts: ["x.a.test", "*.test"], parent: #", "sectionName": "http""#)
        try world.route(
            "shop/own",
            #"{"backendRefs": [{"name": "api", "port": 80}]}"#,
            parent: #", "sectionName": "own""#
        )
        let outcome = try world.settle()
        #expect(outcome.gatewayTargets == ["api.80", "404", "web.80"])
        #expect(
            outcome.gatewayRoutes.map(\.match.hosts) == ["a.test", "a.test", "test"].map { [.wildcard(suffix: $0)] }
        )
    }

    @Test(
        "a listener accepts only the allowed namespaces and kinds",
        arguments: [
            ("", false), (#""namespaces": {"from": "All"}"#, true),
            (#""namespaces": {"from": "All"}, "kinds": [{"kind": "GRPCRoute"}]"#, false),
            (#""namespaces": {"from": "Selector"}"#, false),
        ]
            + [
                (#""matchLabels": {"team": "b"}"#, true), (#""matchLabels": {"team": "c"}"#, false),
                (#""matchExpressions": [{"key": "team", "operator": "NotIn", "values": ["b"]}]"#, false),
                (#""matchExpressions": [{"key": "team", "operator": "Exists"}]"#, true),
            ].map { (#""namespaces": {"from": "Selector", "selector": {\#($0)}}"#, $1) }
    )
    mutating func namespaces(allowed: String, isTaken: Bool) throws {
        try world.gateway("shop/gate", #"\#(KubernetesFixture.http.dropLast()), "allowedRoutes": {\#(allowed)}}"#)
        try world.add(Namespace.self, "blog", #""spec": {}"#, metadata: #", "labels": {"team": "b"}"#)
        try world.route("blog/a", "{}")
        #expect(try world.settle().gatewayRoutes.count == (isTaken ? 1 : 0))
        #expect(world.routeErrors("blog/a") == [isTaken ? "" : "Accepted=False:NotAllowedByListeners"])
        #expect(world.objects.gateways["shop/gate"]?.status?.listeners?.first?.attachedRoutes == (isTaken ? 1 : 0))
    }

    @Test("a route's status explains why no listener accepts it")
    mutating func notTaken() throws {
        try world.gateway("shop/gate", #"\#(KubernetesFixture.http.dropLast()), "hostname": "*.a.test"}"#)
        try world.route("shop/port", parent: #", "port": 81"#)
        try world.route("shop/host", hosts: ["a.test"])
        try world.route("shop/mesh", parent: #", "kind": "Service", "group": """#)
        try world.route("shop/first", hosts: ["x.a.test"])
        try world.object(GRPCRoute.self, "shop/calls", KubernetesFixture.routeSpec("{}", hosts: ["*.test"]))
        #expect(try world.settle().gatewayTargets == ["web.80", "404"])
        let reasons = ["port": "NoMatchingParent", "host": "NoMatchingListenerHostname", "calls": "HostnameConflict"]
        for (name, reason) in reasons { #expect(world.routeErrors("shop/\(name)") == ["Accepted=False:\(reason)"]) }
        #expect(world.routeErrors("shop/mesh") == [])
    }

    @Test(
        "a cross-namespace Service needs a matching ReferenceGrant",
        arguments: [
            ("HTTPRoute", "shop", #""kind": "Service""#, true),
            ("HTTPRoute", "shop", #""kind": "Service", "name": "web""#, true),
            ("HTTPRoute", "shop", #""kind": "Service", "name": "api""#, false),
            ("HTTPRoute", "shop", #""kind": "Secret""#, false),
            ("GRPCRoute", "shop", #""kind": "Service""#, false), ("HTTPRoute", "other", #""kind": "Service""#, false),
        ]
    )
    mutating func grants(kind: String, namespace: String, target: String, isGranted: Bool) throws {
        try world.add(KubernetesService.self, "blog/web", #""spec": {"ports": [{"port": 80}]}"#)
        let user = #"{"group": "\#(GatewayAPI.group)", "kind": "\#(kind)", "namespace": "\#(namespace)"}"#
        try world.add(
            ReferenceGrant.self,
            "blog/g",
            #""spec": {"from": [\#(user)], "to": [{"group": "", \#(target)}]}"#
        )
        let far = #"{"name": "web", "namespace": "blog", "port": 80}"#
        let route = try filtered(#"{"type": "RequestMirror", "requestMirror": {"backendRef": \#(far)}}"#)
        #expect((route.mirror != nil) == isGranted)
        try world.route("shop/a", #"{"backendRefs": [\#(far)]}"#)
        let outcome = try world.settle()
        #expect(outcome.gatewayTargets == [isGranted ? "web.blog.80" : "500"] && outcome.ports.isEmpty != isGranted)
        #expect(world.routeErrors("shop/a") == [isGranted ? "" : "ResolvedRefs=False:RefNotPermitted"])
    }

    @Test(
        "an invalid backend's share of requests gets 500",
        arguments: [
            (#""ports": [{"port": 81}]"#, "BackendNotFound"),
            (#""type": "ExternalName", "externalName": "a.test""#, "InvalidKind"),
            (#""ports": [{"port": 80, "appProtocol": "https"}]"#, "UnsupportedProtocol"),
        ]
    )
    mutating func weights(spec: String, reason: String) throws {
        try world.add(KubernetesService.self, "shop/odd", #""spec": {\#(spec)}"#)
        let weights = [("web", 1_000_000), ("web", 1_000_000), ("api", 0), ("odd", 500_000)]
        let backends = weights.map { #"{"name": "\#($0)", "port": 80, "weight": \#($1)}"# }.joined(separator: ",")
        try world.route("shop/a", #"{"backendRefs": [\#(backends)]}"#)
        guard case .split(let shares, _)? = try world.settle().gatewayRoutes.first?.target else {
            Issue.record("the route has no shares")
            return
        }
        #expect(shares.map(\.errorStatus) == [500, nil] && shares.map(\.weight) == [250_000, 1_000_000])
        #expect(world.routeErrors("shop/a") == ["ResolvedRefs=False:\(reason)"])
    }

    @Test(
        "an invalid rule returns 500 while the others are served",
        arguments: [
            #""filters": [{"type": "ExternalAuth"}]"#, #""timeouts": {"request": "soon"}"#,
            #""filters": [{"type": "URLRewrite", "urlRewrite": {"path": {"replaceFullPath": "/${header:x}"}}}]"#,
            #""filters": [{"type": "RequestRedirect", "requestRedirect": {"hostname": "${header:x}"}}]"#,
        ]
            + [#""set": [{"name": "a", "value": "${map:keys}"}]"#, #""remove": ["*"]"#, #""remove": ["Connection"]"#]
            .map {
                #""filters": [{"type": "RequestHeaderModifier", "requestHeaderModifier": {\#($0)}}]"#
            }
    )
    mutating func droppedRule(keys: String) throws {
        let unreadable = #"{"path": {"type": "RegularExpression", "value": "("}}"#
        let wrong = #"{"matches": [{"path": {"value": "/admin"}}], \#(keys), \#(KubernetesFixture.toWeb)}"#
        try world.route(
            "shop/a",
            #"\#(wrong), {"matches": [\#(unreadable)], \#(KubernetesFixture.toWeb)}, {\#(KubernetesFixture.toWeb)}"#
        )
        try world.route("shop/b", wrong)
        let outcome = try world.settle()
        #expect(outcome.gatewayTargets == ["500", "500", "web.80"] && outcome.diagnostics.count == 3)
        #expect(world.routeErrors("shop/a") == ["PartiallyInvalid=True:UnsupportedValue"])
        #expect(world.routeErrors("shop/b") == ["Accepted=False:UnsupportedValue"])
    }

    @Test("rule filters run before each backend's own filters")
    mutating func backendFilters() throws {
        func filter(_ changes: String) -> String {
            #""filters": [{"type": "RequestHeaderModifier", "requestHeaderModifier": {\#(changes)}}]"#
        }
        let first = filter(#""set": [{"name": "A", "value": "1"}, {"name": "b", "value": "1"}]"#)
        let added = #"{"name": "a", "value": "2"}, {"name": "A", "value": "3"}"#
        let web = #"{"name": "web", "port": 80, \#(filter(#""add": [\#(added)], "remove": ["B"]"#))}"#
        try world.route(
            "shop/a",
            #"{\#(first), "backendRefs": [\#(web)]}, {"backendRefs": [\#(web), {"name": "api", "port": 80}]}"#
        )
        let outcome = try world.settle()
        let changes = try #require(outcome.gatewayRoutes.first).requestHeaders
        #expect(
            changes.set.map { $0.name + $0.value } == ["a1", "a2"] && changes.add.isEmpty && changes.remove == ["b"]
        )
        #expect(outcome.gatewayTargets == ["web.80", "split"])
        let shares = outcome.gatewayRoutes[1].splitTargetRoutes
        #expect(outcome.targets(of: shares) == ["web.80@a.shop_http", "api.80@a.shop_http"])
        #expect(shares.map { $0.requestHeaders.add.count } == [1, 0])
    }

    @Test(
        "a redirect defaults to its scheme's port, and omits a well-known listener port",
        arguments: [
            ("", nil, nil), (#""scheme": "https""#, "https", 443), (#""scheme": "http", "port": 81"#, "http", 81),
        ] as [(String, String?, Int?)]
    )
    mutating func redirects(keys: String, scheme: String?, port: Int?) throws {
        guard
            case .redirect(let redirect) = try filtered(#"{"type": "RequestRedirect", "requestRedirect": {\#(keys)}}"#)
                .target
        else {
            Issue.record("the route does not redirect")
            return
        }
        #expect(redirect.scheme == scheme && redirect.port == port && redirect.status == 302)
    }

    @Test("translates timeouts, mirrors and CORS, and reports ignored settings")
    mutating func others() throws {
        let copy = #"{"backendRef": {"name": "api", "port": 80}, "fraction": {"numerator": 2, "denominator": 3}}"#
        let mirror = #"{"type": "RequestMirror", "requestMirror": \#(copy)}"#
        let route = try filtered(
            #"\#(mirror), \#(mirror), {"type": "CORS", "cors": {"allowOrigins": ["*"], "allowCredentials": true}}"#,
            more: #", "timeouts": {"request": "0s", "backendRequest": "1m30s"}, "retry": {}"#
        )
        #expect(
            route.timeouts.response == .seconds(90) && route.timeouts.idle == .seconds(90)
                && route.mirror?.ratePerMillion == 666_667
        )
        #expect(route.timeouts.request == nil && route.timeouts.attempt == .seconds(90))
        #expect(route.cors?.allowedMethods == ["GET", "HEAD", "POST"] && route.cors?.allowsCredentials == false)
        #expect(world.join().diagnostics.map { $0.contains(": warning: spec.rules[0]: ") } == [true, true, true])
    }

    @Test("CORS origins lose their default port, and a wildcard host gets no credentials")
    mutating func origins() throws {
        let origins = #"["https://a.test:443", "http://a.test:443", "https://*"]"#
        let route = try filtered(
            #"{"type": "CORS", "cors": {"allowOrigins": \#(origins), "allowCredentials": true}}"#,
            more: ""
        )
        #expect(route.cors?.allowedOrigins == ["https://a.test", "http://a.test:443", "https://*"])
        #expect(route.cors?.allowsCredentials == false)
    }

    @Test("gRPC routes match by service before method and use HTTP/2, also when copied from a member")
    mutating func calls() throws {
        let methods = ["", #""method": "Get""#, #""service": "a.B""#, #""service": "a.B", "method": "Get""#]
        let rules = methods.map {
            #"{"matches": [{\#($0.isEmpty ? "" : #""method": {\#($0)}"#)}], \#(KubernetesFixture.toWeb)}"#
        }
        try world.object(GRPCRoute.self, "shop/a", KubernetesFixture.routeSpec(rules.joined(separator: ",")))
        try world.route("shop/a", #"{"matches": [{"method": "GET"}], \#(KubernetesFixture.toWeb)}"#)
        let outcome = try world.settle()
        let paths: [Route.Path] = [
            .exact("/a.B/Get"), .prefix("/a.B"), .regex("/[^/]+/Get"), .prefix("/"), .prefix("/"),
        ]
        #expect(outcome.gatewayRoutes.map(\.match.path) == paths)
        #expect(
            outcome.whole.pools.map { "\($0.name) \($0.isHTTP2)" } == [
                "web.80@a.shop_grpc true", "web.80@a.shop_http false",
            ]
        )
        #expect(outcome.gatewayRoutes.map(\.timeouts.idle).count { $0 == .seconds(3_600) } == 4)
        let specs = [world.objects.grpcRoutes["shop/a"]?.spec, world.objects.httpRoutes["shop/a"]?.spec]
        #expect(try JSONDecoder().decode([RouteSpec?].self, from: JSONEncoder().encode(specs)) == specs)
    }
}
