import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import Containers

/// A container's labels must not stop the node, reach other servers or silently lose their access control.
@Suite struct UntrustedLabelTests {
    private static let closed = "routes: [{match: {host: a.test}, respond: {status: 503}}]}}}"

    /// Reads a container with a router `a`.
    ///
    /// The names in `traefik` lack the prefix `traefik.http.`.
    private func sample(
        _ rule: String = "Host(`a.test`)",
        traefik: [String: String] = [:],
        apus: [String: String] = [:]
    ) throws -> LabelResult {
        var labels = apus
        labels["traefik.http.routers.a.rule"] = rule
        for (name, value) in traefik { labels["traefik.http.\(name)"] = value }
        return try LabelResult(.web(labels))
    }

    @Test(
        arguments: [
            (#"[\t-\r\n]"#, false), (#"[\t-\r\na]"#, true), (#"[a-z\x{0300}-\x{036f}]"#, nil), (#"^/(a+)+$"#, nil),
        ] as [(String, Bool?)]
    )
    func aRegexNeitherTrapsNorHangs(regex: String, isMatch: Bool?) throws {
        let path = "/" + String(repeating: "a", count: 60) + "!"
        #expect(StringMatchPattern(kind: .regexSearch, text: regex).matches(path) == isMatch)
        let sample = try sample("Path(`\(path)`) && PathRegexp(`\(regex)`)")
        #expect(sample.fragment.contains("{path: \(path)}") == (isMatch == true))
    }

    @Test func aMetacharacterIsEscapedBeforeACombiningMark() {
        #expect(StringMatchPattern.exact("/.\u{301}").matches("/x\u{301}") == false)
        #expect(StringMatchPattern.exact("/(\u{301}").matches("/(\u{301}") == true)
    }

    @Test func aChainThatIncludesItselfClosesItsRoute() throws {
        let members = Array(repeating: "all", count: 30).joined(separator: ",")
        let sample = try sample(traefik: ["routers.a.middlewares": "all", "middlewares.all.chain.middlewares": members])
        #expect(sample.fragment.hasSuffix(Self.closed))
        #expect(sample.diagnostics.count == 1 && sample.diagnostics[0].contains("more than 64 middlewares"))
    }

    @Test func rulesThatExpandExponentiallyAreRejected() throws {
        func rule(_ count: Int) -> String { (0..<count).map { "!Header(`x\($0)`, `1`)" }.joined(separator: " && ") }
        let one = try sample(rule(60))
        #expect(one.fragments == [] && one.diagnostics.contains { $0.contains("simplify it,") })
        let two = try sample(rule(9), traefik: ["routers.b.rule": rule(9)])
        #expect(two.fragments == [] && two.diagnostics.contains { $0.contains("more than 1000 routes") })
    }

    @Test func aLabelCannotSetTheBackendAddress() throws {
        let sample = try LabelResult(
            .web(["apus.route.match.host": "a.test", "apus.backend.address": "127.0.0.1:9901"])
        )
        #expect(sample.fragment.contains("address: 172.18.0.1:8000") && !sample.fragment.contains("9901"))
        #expect(sample.diagnostics.count == 1 && sample.diagnostics[0].contains("apus.backend.address"))
    }

    private static let password = ["routers.a.middlewares": "m", "middlewares.m.basicauth.users": "ann:hash"]

    @Test(arguments: [["apus.route.rate_limit.requests": "100"], ["apus.route.match.host": "a.test"]])
    func anApusLabelDoesNotRemoveTraefiksPassword(labels: [String: String]) throws {
        let sample = try sample(traefik: Self.password, apus: labels)
        #expect(sample.fragment.hasSuffix(Self.closed), "\(sample.fragment)")
        #expect(
            sample.diagnostics.count == 1 && sample.diagnostics[0].contains("replaces the container's Traefik labels")
        )
    }

    @Test func aCompleteApusRouteReplacesTraefiksRouter() throws {
        let labels = ["apus.route.match.host": "a.test", "apus.route.basic_auth.users.bob": "hash"]
        let sample = try sample(traefik: Self.password, apus: labels)
        #expect(sample.diagnostics == [] && sample.fragment.contains("users: {bob: hash}"))
    }

    @Test func twoAuthenticationMiddlewaresCloseTheRoute() throws {
        let second = ["routers.a.middlewares": "m,n", "middlewares.n.basicauth.users": "bob:hash"]
        #expect(try sample(traefik: Self.password.merging(second) { $1 }).fragment.hasSuffix(Self.closed))
        #expect(try sample(traefik: Self.password.merging(["routers.a.middlewares": "m,m"]) { $1 }).diagnostics == [])
    }

    @Test(arguments: [true, false])
    func aProtectedPrefixAlsoCoversLongerNames(hasPriority: Bool) throws {
        var labels = Self.password
        labels["routers.open.rule"] = "Host(`a.test`)"
        labels["routers.longer.rule"] = "Host(`a.test`) && PathPrefix(`/admins`)"
        if hasPriority { labels["routers.a.priority"] = "1000" }
        let routes = try sample("Host(`a.test`) && PathPrefix(`/admin`)", traefik: labels).routes
        let protected: [Route.Path?] = [.prefix("/admin"), .regex("/admin.*")]
        let longer: [Route.Path?] = [.prefix("/admins")]
        #expect(routes.map(\.match.path) == (hasPriority ? protected + longer : longer + protected) + [nil])
        #expect(routes.filter { $0.authentication != nil }.map(\.match.path) == protected)
    }

    private func isBlocked(_ labels: [String: String]) throws -> Bool {
        try LabelResult(.web(labels.merging(["apus.route.match.host": "a.test"]) { $1 })).fragment.hasSuffix(
            Self.closed
        )
    }

    @Test func deeplyNestedKeyBlocksOnlyItsRoute() throws {
        #expect(try isBlocked(["apus.route" + String(repeating: ".a", count: 20_000): "1"]))
    }

    @Test(arguments: [
        ("$2y$14$", "$2y$15$"), ("$6$rounds=656000$", "$6$rounds=999999999$"), ("$y$j9T$", "$y$jFT$"),
        ("$7$CU..../....", "$7$HU..../...."),
    ])
    func passwordHashCostIsLimited(accepted: String, rejected: String) throws {
        #expect(try !isBlocked(["apus.route.basic_auth.users.a": accepted + "salt$hash"]))
        #expect(try isBlocked(["apus.route.basic_auth.users.a": rejected + "salt$hash"]))
    }

    @Test(arguments: [128, 130]) func variablesPerRouteAreLimited(count: Int) throws {
        let value = String(repeating: "${query}", count: 26)
        var labels = ["apus.route.request_headers.set.b": String(repeating: "${query}", count: count - 104)]
        for index in 0..<4 { labels["apus.route.request_headers.set.a\(index)"] = value }
        #expect(try isBlocked(labels) == (count > 128))
    }

    @Test func denyRouteWithInvalidMatchBlocksTheContainer() throws {
        #expect(
            try isBlocked(["apus.routes.d.match.client.not": "10.0.0.0/88", "apus.routes.d.respond.status": "403"])
        )
    }
}
