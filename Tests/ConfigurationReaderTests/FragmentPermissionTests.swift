import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

/// Settings that fragments may not use, since their authors are untrusted.
@Suite struct FragmentPermissionTests {
    /// The errors of a fragment whose pool and route have these keys.
    private func diagnostics(pool: String = "backends: [10.1.0.1:80]", route: String = "pool: app") throws -> [String] {
        let file = try load(Sample.minimal + "docker: {listener: web}\n")
        let yaml = "{pools: {app: {\(pool)}}, listeners: {web: {routes: [{match: {host: a.test}, \(route)}]}}}"
        var merger = ConfigFragmentMerger()
        let part = try ConfigurationFragment("container a", yaml: yaml)
        let (whole, diagnostics) = merger.merge(
            ConfigurationFragmentTable([part]),
            into: file,
            checkRegex: { _ in nil }
        ) { file in
            // A fragment must not learn whether a file exists.
            Issue.record("\(file) is looked at")
            return []
        }
        #expect(whole.pools.count == (diagnostics.isEmpty ? 2 : 1))
        return diagnostics.map(\.description)
    }

    @Test func ordinarySettingsAreAllowed() throws {
        #expect(
            try diagnostics(
                pool:
                    "backends: [10.1.0.1:80], algorithm: maglev, health_check: {path: /up}, sticky: {cookie: {ttl: 1h}}",
                route: "pool: app, timeouts: {response: 1m}, rate_limit: {requests: 10}, cors: {origins: ['*']}"
            ) == []
        )
    }

    @Test(arguments: [
        ("backends: ['unix:/run/docker.sock']", "backends"), ("backends: {file: /etc/list.yaml}", "backends.file"),
        ("backends: {url: 'https://registry.test/web'}", "backends.url"),
        ("backends: [10.1.0.1:80], critical: true", "critical"),
        ("backends: [10.1.0.1:80], tls: {ca: /etc/ca.pem}", "tls.ca"),
        ("backends: [10.1.0.1:80], tls: {certificate: /etc/a.pem}", "tls.certificate"),
        ("backends: [10.1.0.1:80], sticky: {cookie: {ttl: 1h}, key_file: /etc/sticky.key}", "sticky.key_file"),
    ])
    func aPoolCannotReferenceHostResources(keys: String, path: String) throws {
        let found = try diagnostics(pool: keys)
        #expect(
            found.contains { $0.hasPrefix("container a: error: pools.app.\(path)") && $0.hasSuffix(Self.rejection) }
        )
    }

    @Test func aPriorityReachesOnlyTheFragmentsOwnPools() throws {
        #expect(try diagnostics(route: "pool: app, queue_priority: high") == [])
        let foreign = try load(Sample.minimal).pools[0].name
        #expect(try diagnostics(route: "pool: \(foreign), queue_priority: high").joined().contains("no pool is named"))
    }

    @Test func theJWTErrorRecommendsNoForbiddenKey() throws {
        let found = try diagnostics(route: "pool: app, jwt: {issuer: a}").joined()
        #expect(found.contains("configure jwt in the main file") && !found.contains("jwks"))
    }

    private static let rejection = ": allowed only in the node's own file; remove it here"

    @Test(arguments: [
        ("files: /srv/www", "files"), ("pool: app, basic_auth: /etc/apus/users", "basic_auth"),
        ("pool: app, jwt: {jwks_file: /etc/keys.json}", "jwt.jwks_file"),
        ("pool: app, jwt: {jwks_url: 'https://login.test/jwks.json'}", "jwt.jwks_url"),
        ("pool: app, openid: {issuer: 'https://login.test', client_id: a}", "openid"),
        ("pool: app, error_pages: {5xx: /srv/error.html}", "error_pages.5xx"),
        ("pool: app, error_pages: {429: {body: a}}", "error_pages.429.body"),
        ("pool: app, rate_limit: {requests: 1, name: a}", "rate_limit.name"),
        ("pool: app, rate_limit: {requests: 9, max_delay: 1s}", "rate_limit.max_delay"),
        ("pool: app, rate_limit: [{requests: 1}]", "rate_limit"),
    ])
    func aRouteCannotReferenceHostResources(keys: String, path: String) throws {
        let found = try diagnostics(route: keys)
        #expect(found.contains { $0 == "container a: error: listeners.web.routes[0].\(path)\(Self.rejection)" })
    }

    @Test(arguments: ["${env:HOME}", "${file:/etc/hostname}"])
    func envAndFileVariablesAreNotExpanded(text: String) throws {
        let start = SourceLocation(line: 1, column: 1)
        func mapping(_ key: String, _ value: ConfigurationTree.Value) -> ConfigurationTree.Value {
            .mapping([
                ConfigurationTree.Entry(
                    key: key,
                    keyLocation: start,
                    tree: ConfigurationTree(value: value, location: start)
                )
            ])
        }
        let route = ConfigurationTree(value: mapping("respond", mapping("body", .plain(text))), location: start)
        let tree = ConfigurationTree(
            value: mapping("listeners", mapping("web", mapping("routes", .list([route])))),
            location: start
        )
        var merger = ConfigFragmentMerger()
        let file = try load("listeners: {web: {address: '0.0.0.0:80'}}\ndocker: {listener: web}\n")
        let part = ConfigurationFragment(origin: "container a", createdAtUnixSeconds: 0, tree: tree)
        let (whole, diagnostics) = merger.merge(ConfigurationFragmentTable([part]), into: file) { _ in nil }
        #expect(whole.listeners[0].allRoutes.map(\.target) == [.respond(Route.DirectResponse(body: text))])
        #expect(diagnostics.map(\.isWarning) == [true])
    }
}
