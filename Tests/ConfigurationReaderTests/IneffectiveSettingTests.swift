import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Warnings about settings that cannot work")
struct IneffectiveSettingTests {
    /// Returns the key paths that have warnings, on a host where only `/state` is writable.
    private func warnings(_ listener: String = "pool: a", pool: String = "", rest: String = "") throws -> [String] {
        var host = LocalMachineInfo()
        host.checkDirectoryWritable = { $0 == "/state" ? nil : "No such file or directory" }
        let yaml = """
            pools: {a: {backends: ['10.0.0.1:80'], \(pool)}}
            listeners: {web: {address: '0.0.0.0:80', \(listener)}}
            \(rest)
            """
        var paths: [String] = []
        _ = try Configuration.load(
            bytes: Array(yaml.utf8),
            file: "apus.yaml",
            environment: EmptyConfigurationEnvironment(),
            host: host,
            checkRegex: { _ in nil },
            warn: { paths.append($0.keyPath) }
        )
        return paths
    }

    private func routes(_ first: String, _ second: String) -> String {
        "routes: [{match: {\(first)}, pool: a}, {match: {\(second)}, pool: a}]"
    }

    @Test(arguments: [
        ("path_prefix: /api", "path_prefix: /api/internal"), ("path_prefix: /api", "path: /api"),
        ("path_prefix: /", "host: a.test"), ("host: '*.a.test'", "host: [b.a.test, '*.c.a.test']"),
        ("methods: [GET, PUT]", "methods: [PUT]"), ("client: [10.0.0.0/9]", "client: [10.127.0.0/16]"),
        ("headers: {x-a: {prefix: b}}", "headers: {x-a: bc}"), ("query: {a: b}", "query: {a: b}, cookies: {c: d}"),
    ])
    func aWiderRouteShadowsANarrowerOne(wider: String, narrower: String) throws {
        #expect(try warnings(routes(wider, narrower)) == ["listeners.web.routes[1]"])
        #expect(try warnings(routes(narrower, wider)) == [])
    }

    @Test(arguments: [
        ("path_prefix: /api", "path_prefix: /apis"), ("host: '*.a.test'", "host: [a.test, b.a.test]"),
        ("client: [10.0.0.0/9]", "client: [10.128.0.0/16]"), ("client: {not: [10.0.0.0/8]}", "client: [10.0.0.0/8]"),
    ])
    func aReachableRouteHasNoWarning(first: String, second: String) throws {
        #expect(try warnings(routes(first, second)) == [])
    }

    @Test func aRedirectToHTTPSShadowsNothing() throws {
        #expect(try warnings("routes: [{redirect: {scheme: https}}, {pool: a}]") == [])
    }

    @Test func udpRoutesAreChecked() throws {
        let (wider, narrower) = ("client: 10.0.0.0/8", "client: 10.1.0.0/16")
        #expect(try warnings("protocol: udp, " + routes(wider, narrower)) == ["listeners.web.routes[1]"])
        #expect(try warnings("protocol: udp, " + routes(narrower, wider)) == [])
    }

    @Test func tcpRoutesAreChecked() throws {
        #expect(try warnings("protocol: tcp, " + routes("tls: true", "sni: a.test")) == ["listeners.web.routes[1]"])
        #expect(try warnings("protocol: tcp, " + routes("tls: false", "sni: a.test")) == [])
    }

    @Test(arguments: [("${host}", 1), ("$host", 1), ("${hots}${path}", 1), ("fixed", 0)])
    func variablesThatAreNotExpanded(value: String, count: Int) throws {
        for rule in ["headers: {set: {x-a: '\(value)'}}", "replace: {x-a: {regex: '(.*)', with: '${1}\(value)'}}"] {
            #expect(try warnings("pool: a, response_rules: [{\(rule)}]").count == count)
        }
        #expect(try warnings(pool: "health_check: {path: /, headers: {x-a: '\(value)'}}").count == count)
    }

    @Test func aRepeatedProblemIsReportedOnce() throws {
        #expect(try warnings("routes: [{respond: {body: '$host $host'}}]").count == 1)
    }

    @Test(arguments: ["/missing", "/state", "/var/lib/apus"])
    func theStateDirectoryMustBeWritable(path: String) throws {
        let expected = path == "/missing" ? ["node.state_directory"] : []
        #expect(try warnings(rest: "node: {state_directory: \(path)}") == expected)
    }

    @Test func anAnchoredHealthCheckRegexIsNotReported() throws {
        #expect(try warnings(pool: "health_check: {expect: {regex: '^ready'}}") == [])
    }
}
