import FastCGI
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite struct FastCGISettingsTests {
    private func yaml(routes: String = "{pool: php}", fastCGI: String = "", pool: String = "", others: String = "")
        -> String
    {
        """
        listeners: {web: {address: "127.0.0.1:80", routes: [\(routes)]}\(others)}
        pools:
          php: {backends: ["unix:/run/php.sock"], fastcgi: {root: /srv/a\(fastCGI)}\(pool)}
          http: {backends: ["10.0.0.1:80"]}
        """
    }

    private func warnings(_ yaml: String, host: LocalMachineInfo = LocalMachineInfo()) throws -> [String] {
        var all: [String] = []
        _ = try Configuration.load(
            yaml: yaml,
            file: "a",
            host: host,
            checkRegex: { _ in nil },
            warn: { all.append($0.message) }
        )
        return all
    }

    @Test(arguments: [("", "/a.php", true), ("fallback: /b.php", "/b.php", false)])
    func aFallbackMayGetThePath(own: String, script: String, getsPath: Bool) throws {
        let text = yaml(routes: "{pool: php, fastcgi: {\(own)}}", fastCGI: #", fallback: "/a.php${path}""#)
        let rule = try load(text).listeners[0].routes[0].fastCGIByPool["php"]?.rule
        #expect(rule == ScriptRule(fallback: script, fallbackGetsPath: getsPath))
    }

    @Test func routesOverrideTheirPool() throws {
        let routes = "{pool: php, fastcgi: {fallback: off, scripts: [], params: {B: c}}}"
        let configuration = try load(yaml(routes: routes, fastCGI: ", scripts: /a.php, params: {A: a, B: b}"))
        let pool = configuration.pools[0]
        #expect(pool.buffersRequests && pool.buffersResponses && pool.maxIdleConnections == 0)
        let params = [FastCGIApplication.Variable(name: "A", value: "a"), .init(name: "B", value: "c")]
        let expected = FastCGIApplication(root: "/srv/a", rule: ScriptRule(fallback: nil), params: params)
        #expect(configuration.listeners[0].routes[0].fastCGIByPool == ["php": expected])
    }

    @Test(arguments: [("", "/a"), ("prefix: /b/c/", "/b/c"), ("prefix: /", "")])
    func aRouteOverridesThePrefix(keys: String, prefix: String) throws {
        let text = yaml(routes: "{pool: php, fastcgi: {\(keys)}}", fastCGI: ", prefix: /a, resolve_root: false")
        let expected = FastCGIApplication(root: "/srv/a", resolvesRoot: false, prefix: prefix)
        #expect(try load(text).listeners[0].routes[0].fastCGIByPool == ["php": expected])
    }

    @Test(arguments: [("http", "/a/index.php", "/a/up"), ("fastcgi", "/up", "/up")])
    func aHealthCheckHasAClientAddress(type: String, script: String, target: String) throws {
        let text = yaml(fastCGI: ", prefix: /a", pool: ", health_check: {type: \(type), path: /up}")
        guard case .http(let check)? = try load(text).pools[0].healthCheck?.kind else { throw CancellationError() }
        let request = try #require(check.fastCGIRequest(isTrafficPort: true))
        #expect(request.clientAddress == "127.0.0.1")
        #expect(request.scriptName == Array(script.utf8) && request.target == Array(target.utf8))
    }

    @Test(arguments: [("/srv/a/images", true), ("/srv", true), ("/srv/ab", false)])
    func anotherListenerHidesSourceOnlyInTheApplicationsDirectory(directory: String, isHidden: Bool) throws {
        let other = ", other: {address: '127.0.0.1:81', routes: [{files: \(directory)}]}"
        let routes = "{match: {host: b}, files: /www}, {pool: php}"
        let listeners = try load(yaml(routes: routes, fastCGI: ", scripts: /a.inc", others: other)).listeners
        let hidden = listeners.map {
            $0.routes[0].staticFiles?.hiddenExtensions.map { String(decoding: $0, as: UTF8.self) }
        }
        let source = [".inc", ".phar", ".php"] + (0...9).map { ".php\($0)" } + [".phps", ".pht", ".phtml"]
        #expect(hidden == [source, isHidden ? source : []])
    }

    @Test func errors() {
        let cases = [
            (yaml(pool: ", keepalive: 8"), "would occupy a worker"),
            (yaml(pool: ", tls: {}"), "not supported with 'fastcgi'"),
            (yaml(fastCGI: ", scripts: /a/*"), "end with a file name"),
            (yaml(fastCGI: ", fallback: /*.php"), "off or a path"),
            (yaml(fastCGI: #", fallback: "/${host}.php${path}""#), "must be constant"),
            (yaml(fastCGI: ", prefix: app"), "a path such as /app"),
            (yaml(fastCGI: ", prefix: /a/../b"), "a path such as /app"),
            (yaml(fastCGI: ", prefix: '/${host}'"), "must be constant"),
            (yaml(fastCGI: ", params: {SCRIPT_FILENAME: /a}"), "set for each request"),
            (yaml(fastCGI: ", params: {A: '${host}'}"), "must be constant"),
            (yaml(fastCGI: ", fallback: off", pool: ", health_check: {}"), "no script runs"),
            (yaml(routes: "{pool: http, fastcgi: {root: /a}}"), "requires a pool with 'fastcgi'"),
            (yaml(routes: "{pool: http, mirror: {pool: php}}"), "cannot copy requests"),
            (yaml(others: ", a: {address: '127.0.0.1:81', protocol: tcp, pool: php}"), "only HTTP listeners"),
            (yaml(others: ", a: {address: '127.0.0.1:81', protocol: udp, pool: php}"), "only HTTP listeners"),
            (yaml().replacing("root: /srv/a", with: "path_info: true"), "requires 'root'"),
            (yaml().replacing("fastcgi: {root: /srv/a}", with: "health_check: {type: fastcgi}"), "require 'fastcgi'"),
        ]
        for (text, expected) in cases {
            #expect(failures(of: text).contains { $0.contains(expected) }, "\(failures(of: text))")
        }
    }

    @Test func onlyAPatternForAllScriptsIsReported() throws {
        let routes = "{match: {path: /a.php}, respond: {status: 403}}, {pool: php}"
        #expect(try warnings(yaml(routes: routes, fastCGI: ", scripts: /*.php, path_info: true")) == [])
        let all = try warnings(yaml(routes: routes, fastCGI: ", scripts: /**.php"))
        #expect(all.map { $0.contains("uploaded files") } == [true])
    }

    @Test func aForbiddenSocketIsReported() throws {
        var host = LocalMachineInfo()
        host.isSocketForbidden = { $0 == "/run/php.sock" }
        #expect(try warnings(yaml(), host: host).map { $0.contains("may not connect to /run/php.sock") } == [true])
    }
}
