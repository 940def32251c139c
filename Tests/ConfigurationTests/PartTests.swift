import Testing

@testable import ApusConfiguration

/// Merging fragments into the static configuration.
@Suite struct FragmentMergerTests {
    /// A configuration whose listener `web` has these static routes and accepts container routes.
    private func file(_ routes: String = "", listener: String = "") throws -> Configuration {
        try load(
            """
            listeners:
              web: {address: "0.0.0.0:80"\(routes.isEmpty ? "" : ", routes: [\(routes)]")\(listener)}
              inner: {address: "0.0.0.0:81", pool: own}
            pools:
              own: {backends: [10.0.0.1:80]}
              spare: {backends: [10.0.0.2:80]}
            docker: {listener: web}
            """
        )
    }

    /// A fragment of the container `NAME` with one pool `app` and these routes.
    private func part(_ name: String, created: Int = 0, pool: String = "", routes: String...) throws
        -> ConfigurationFragment
    {
        try ConfigurationFragment(
            "container \(name)",
            created: created,
            yaml: """
                pools: {app: {backends: [10.1.0.1:80]\(pool)}}
                listeners: {web: {routes: [\(routes.joined(separator: ", "))]}}
                """
        )
    }

    private func join(_ parts: ConfigurationFragment..., to file: Configuration) -> (
        configuration: Configuration, faults: [String]
    ) {
        var merger = FragmentMerger()
        let (configuration, faults) = merger.join(FragmentTable(parts), to: file) { $0.contains("(") ? "no" : nil }
        return (configuration, faults.map(\.description))
    }

    /// The routes of `web`, each as its hosts, path and target pool or status.
    private func routes(of configuration: Configuration) -> [String] {
        configuration.listeners[0].allRoutes.map { route in
            let hosts = route.match.hosts.map { host in
                switch host {
                case .exact(let name): name
                case .wildcard(let suffix): "*.\(suffix)"
                }
            }
            let path =
                switch route.match.path {
                case .exact(let path): "=\(path)"
                case .prefix(let path): path
                case .regex(let path): "~\(path)"
                case nil: ""
                }
            let target =
                switch route.target {
                case .pool(let pool): configuration.pools[pool].name
                case .respond(let answer): "\(answer.status)"
                default: "?"
                }
            return "\(hosts.joined(separator: ","))\(path) \(target)"
        }
    }

    @Test func aPartAddsPoolsOfItsOwnNameAndRoutesToThem() throws {
        let file = try file()
        let (whole, faults) = join(
            try part("a", routes: "{match: {host: a.test}, pool: app}"),
            try part("b", routes: "{match: {host: b.test}, pool: app}"),
            to: file
        )
        #expect(faults == [])
        #expect(whole.pools.map(\.name) == ["own", "spare", "app@a", "app@b"])
        #expect(whole.pools.map(\.origin) == [nil, nil, "container a", "container b"])
        #expect(routes(of: whole) == ["a.test app@a", "b.test app@b"])
        #expect(whole.listeners[1] == file.listeners[1])
    }

    @Test func allThatNamesAPoolNamesThePartsOwn() throws {
        let (whole, faults) = join(
            try part("a", routes: "{match: {host: a.test}, pool: app}"),
            try part(
                "b",
                routes: "{match: {host: b.test}, pools: [{pool: app}], mirror: {pool: app}, forward_auth: {pool: app}}"
            ),
            to: try file()
        )
        #expect(faults == [])
        let route = try #require(whole.listeners[0].allRoutes.first { $0.mirror != nil })
        #expect(route.target == .split([Route.WeightedTarget(pool: 3, weight: 1)], key: nil))
        #expect(route.mirror?.pool == 3)
        guard case .service(let service) = route.authentication else { throw Missing() }
        #expect(service.pool == 3)
    }

    private struct Missing: Error {}

    @Test func theMoreExactRouteComesFirstBetweenThoseOfTheFile() throws {
        let file = try file("{match: {path_prefix: /own}, pool: own}, {pool: spare}")
        let (whole, faults) = join(
            try part("none", created: 1, routes: "{match: {path_prefix: /long/path}, pool: app}"),
            try part("wide", created: 2, routes: "{match: {host: '*.test'}, pool: app}"),
            try part("narrow", created: 3, routes: "{match: {host: '*.a.test'}, pool: app}"),
            try part("old", created: 4, routes: "{match: {host: x.a.test}, pool: app}"),
            try part(
                "new",
                created: 5,
                routes: "{match: {host: x.a.test, path_prefix: /b}, pool: app}",
                "{match: {host: x.a.test, path: /b}, pool: app}",
                "{match: {host: x.a.test, path_prefix: /bc}, pool: app}"
            ),
            to: file
        )
        #expect(faults == [])
        #expect(
            routes(of: whole) == [
                "/own own", "x.a.test/bc app@new", "x.a.test=/b app@new", "x.a.test/b app@new", "x.a.test app@old",
                "*.a.test app@narrow", "*.test app@wide", "/long/path app@none", " spare",
            ]
        )
    }

    @Test func anExpressionIsNoClaimOnAllHosts() throws {
        func route(_ hosts: String) -> String { "{match: {headers: {host: {regex: '\(hosts)'}}}, pool: app}" }
        let (whole, faults) = join(
            try part("rest", created: 1, routes: "{pool: app}"),
            try part("a", created: 2, routes: route("a[0-9]+")),
            try part("b", created: 3, routes: route("b[0-9]+")),
            try part("copy", created: 4, routes: route("a[0-9]+")),
            try part("wide", created: 5, routes: "{match: {host: '*.test'}, pool: app}"),
            to: try file()
        )
        #expect(routes(of: whole) == ["*.test app@wide", " app@a", " app@b", " app@rest"])
        #expect(
            faults == [
                "container copy: error: every host like a[0-9]+ already belongs to container a; "
                    + "change one of them"
            ]
        )
    }

    @Test func aRouteWithAPatternAndAHostHasThePlaceOfEach() throws {
        let (whole, _) = join(
            try part("a", created: 1, routes: "{match: {host: ['*.test', b.test]}, pool: app}"),
            try part("b", created: 2, routes: "{match: {host: a.test}, pool: app}"),
            to: try file()
        )
        #expect(routes(of: whole) == ["a.test app@b", "b.test app@a", "*.test app@a"])
    }

    @Test func limitsOfRoutesGoOnWhereTheRoutesMove() throws {
        let file = try file("{match: {path_prefix: /own}, pool: own}, {pool: spare}")
        let routes = ["{match: {host: a.test}, pool: app}", "{match: {host: a.test, path: /b}, pool: app}"]
        let (whole, _) = join(try part("a", routes: routes[0], routes[1]), to: file)
        #expect(whole.listeners[0].allRoutes.map(\.countedAs) == [nil, "container a 1", "container a 0", "1"])
    }

    @Test func aRedirectToTLSStaysBeforeAllOthers() throws {
        let file = try file("{redirect: {scheme: https}}")
        let (whole, _) = join(try part("a", routes: "{match: {host: a.test}, pool: app}"), to: file)
        #expect(routes(of: whole) == [" ?", "a.test app@a"])
    }

    @Test func theOlderOneHasAHostAndPathWhateverTheOrderInWhichTheyAreTold() throws {
        let old = try part("old", created: 5, routes: "{match: {host: [a.test, b.test]}, pool: app}")
        let new = try part(
            "new",
            created: 6,
            routes: "{match: {host: [b.test, c.test], path_prefix: /, methods: GET}, pool: app}",
            "{match: {host: b.test, path: /x}, pool: app}"
        )
        let fault = "container new: error: b.test already belongs to container old; change one of them"
        for parts in [[old, new], [new, old]] {
            let (whole, faults) = join(parts[0], parts[1], to: try file())
            #expect(faults == [fault])
            #expect(routes(of: whole) == ["a.test app@old", "b.test=/x app@new", "b.test app@old", "c.test/ app@new"])
        }
    }

    @Test func whatTheFileTakesWhollyIsTold() throws {
        let file = try file(
            "{match: {host: a.test}, pool: own}, {match: {host: b.test, methods: POST}, pool: own}"
        )
        let (whole, faults) = join(
            try part(
                "a",
                routes: "{match: {host: [a.test, b.test]}, pool: app}",
                "{match: {host: a.test, path: /x}, pool: app}"
            ),
            to: file
        )
        let reason = "already belongs to the node's own configuration; change one of them"
        #expect(
            faults == ["container a: error: a.test with the path /x \(reason)", "container a: error: a.test \(reason)"]
        )
        #expect(routes(of: whole) == ["a.test own", "b.test own", "b.test app@a"])
    }

    @Test func whatIsWrongWithOnePartConcernsNoOtherAndItsRoutesStayClosed() throws {
        let (whole, faults) = join(
            try part(
                "bad",
                pool: ", algorithm: fair",
                routes: "{match: {host: a.test}, pool: app}",
                "{match: {path_regex: '('}, pool: app}",
                "{match: {host: b.test}, basic_auth: {user: x}, pool: app}",
                "{mach: {host: d.test}, pool: app}"
            ),
            try part("good", routes: "{match: {host: c.test}, pool: app}"),
            to: try file()
        )
        #expect(whole.pools.map(\.name) == ["own", "spare", "app@good"])
        #expect(routes(of: whole) == ["a.test 503", "b.test 503", "c.test app@good"])
        #expect(faults.allSatisfy { $0.hasPrefix("container bad: error: ") })
        #expect(faults.contains { $0.contains(" pools.app.algorithm: must be round_robin, ") })
        #expect(
            faults.contains(
                "container bad: error: listeners.web.routes[1].match.path_regex: "
                    + "must be a regular expression (PCRE2): no"
            )
        )
    }

    @Test func aPartMayNameNoPoolButItsOwn() throws {
        for pool in ["own", "app@a", "'${map:x}'"] {
            let (whole, faults) = join(
                try part("a", routes: "{match: {host: a.test}, pool: app}"),
                try part("b", routes: "{match: {host: b.test}, pool: \(pool)}"),
                to: try file()
            )
            #expect(routes(of: whole) == ["a.test app@a", "b.test 503"])
            #expect(!faults.isEmpty)
        }
        let (whole, faults) = join(
            try ConfigurationFragment(
                "container a",
                yaml: "listeners: {web: {routes: [{match: {host: a.test}, pool: own}]}}"
            ),
            to: try file()
        )
        #expect(routes(of: whole) == ["a.test 503"])
        #expect(
            faults == [#"container a: error: listeners.web.routes[0].pool: no pool is named "own"; pools are none"#]
        )
    }

    @Test func listenersThatTheFileDoesNotOpenGetNothing() throws {
        let file = try file()
        let (whole, faults) = join(
            try ConfigurationFragment("container a", yaml: "listeners: {inner: {routes: [{respond: {status: 200}}]}}"),
            to: file
        )
        #expect(whole == file)
        #expect(
            faults == [
                "container a: error: listeners.inner: this listener accepts no routes from this source; use one of: web"
            ]
        )
    }

    @Test func twoPoolsNeverHaveOneName() throws {
        let (whole, faults) = join(
            try part("a", created: 1, routes: "{match: {host: a.test}, pool: app}"),
            ConfigurationFragment(
                origin: "service a",
                created: 2,
                tree: try part("a", routes: "{match: {host: b.test}, pool: app}").tree
            ),
            to: try file()
        )
        #expect(routes(of: whole) == ["a.test app@a"])
        #expect(
            faults == [
                "service a: error: the pool app@a is already defined elsewhere; rename one of them"
            ]
        )
    }

    @Test func whatAListenerAsksOfAllHoldsForAddedRoutesToo() throws {
        let file = try file(listener: ", basic_auth: {users: {u: hash}}, request_id: true")
        let (whole, faults) = join(
            try part("a", routes: "{match: {host: a.test}, pool: app}"),
            try part("b", routes: "{match: {host: b.test}, pool: app, basic_auth: off}"),
            try part("c", routes: "{match: {host: c.test}, pool: app, forward_auth: {pool: app}}"),
            to: file
        )
        #expect(routes(of: whole) == ["a.test app@a", "b.test 503", "c.test 503"])
        let route = whole.listeners[0].allRoutes[0]
        guard case .password(let passwords) = route.authentication else { throw Missing() }
        #expect(passwords.users == ["u": "hash"])
        #expect(route.requestHeaders.set.map(\.name) == ["x-request-id"])
        #expect(faults.count == 2)
    }

    @Test func certificatesAreOrderedForAddedHostsWhereTheFileOrdersThemForRoutes() throws {
        for (tls, names) in [
            ("auto", ["a.test", "b.test"]), ("{auto: true}", ["a.test", "b.test"]), ("{auto: [x.test]}", ["x.test"]),
        ] {
            let yaml = """
                listeners: {web: {address: "0.0.0.0:443", tls: \(tls)}}
                docker: {listener: web}
                certificates: {authority: letsencrypt}
                """
            let file = try load(yaml)
            #expect(file.listeners[0].tls?.automatic == (names.count > 1 ? [] : names))
            let (whole, faults) = join(
                try part("a", routes: "{match: {host: [a.test, '*.a.test']}, pool: app}"),
                try part("b", created: 1, routes: "{match: {host: b.test}, pool: app}"),
                to: file
            )
            #expect(faults == [])
            #expect(whole.listeners[0].tls?.automatic == names)
        }
    }

    @Test func aPartIsReadAgainOnlyWhenItOrTheFileHasChanged() throws {
        var merger = FragmentMerger()
        var count = 0
        func join(_ parts: [ConfigurationFragment], to file: Configuration) -> [String] {
            count = 0
            let whole = merger.join(FragmentTable(parts), to: file) { _ in
                count += 1
                return nil
            }
            return routes(of: whole.configuration)
        }
        let regex = "{match: {path_regex: /x+}, pool: app}"
        let (a, b) = (try part("a", routes: regex), try part("b", routes: "{match: {path_regex: /y+}, pool: app}"))
        let file = try file()
        #expect(join([a, b], to: file).count == 2)
        #expect(count == 2)
        #expect(join([a, b], to: file).count == 2)
        #expect(count == 0)
        let changed = try part("a", pool: ", keepalive: 1", routes: regex)
        #expect(join([changed, b], to: file).count == 2)
        #expect(count == 1)
        #expect(join([b], to: file) == ["~/y+ app@b"])
        #expect(join([a, b], to: try self.file(listener: ", request_id: true")).count == 2)
        #expect(count == 2)
    }

    @Test func withoutTheSectionPartsAddNothing() throws {
        let file = try load(Sample.minimal)
        let (whole, faults) = join(try part("a", routes: "{match: {host: a.test}, pool: app}"), to: file)
        #expect(whole == file)
        #expect(faults == [])
    }
}

extension Listener {
    /// All routes in matching order, with dynamic exact-host routes sorted by host, which does not affect matching.
    var allRoutes: [Route] {
        guard !added.isEmpty else { return routes }
        let wider = added.filter { $0.bucket == RouteGroup.widerBucket }
        let exact = added.dropLast(wider.count).flatMap(\.routes).sorted { "\($0.match.hosts)" < "\($1.match.hosts)" }
        return leadingRoutes + exact + wider.flatMap(\.routes)
    }
}
