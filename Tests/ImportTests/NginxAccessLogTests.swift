import ApusConfiguration
import ConfigurationReader
import Testing

@testable import Import

@Suite("Importing the access logs of nginx") struct NginxAccessLogTests {
    private func server(_ name: String, _ directives: String = "") -> String {
        "server { server_name \(name); \(directives) location / { return 204; } }\n"
    }

    /// Each output as `FILE: CONDITION | CONDITION`.
    private func outputs(_ imported: Imported) -> [String] {
        func names(_ hosts: [Route.Host], _ sign: String) -> [String] {
            hosts.map { host in
                switch host {
                case .exact(let name): "\(sign)\(name)"
                case .wildcard(let suffix): "\(sign)*.\(suffix)"
                }
            }
        }
        return imported.configuration.log.accessOutputs.map { output in
            guard case .file(let path) = output.destination else { return "\(output.destination)" }
            let conditions = output.conditions.map {
                (names($0.hosts, "") + names($0.excludedHosts, "-") + $0.listeners).joined(separator: " ")
            }
            return "\(path.dropFirst("/var/log/apus/".count)): \(conditions.joined(separator: " | "))"
        }
    }

    @Test func oneLogStaysPlain() throws {
        let imported = try nginx("access_log /a.log;" + server("a.test") + server("b.test", "access_log off;"))
        #expect(imported.configuration.log.accessDestination == .file("/var/log/apus/a.log"))
    }

    @Test func aServerWithItsOwnLogLeavesTheCommonOne() throws {
        let imported = try nginx("access_log /all.log;" + server("_") + server(".b.test", "access_log /b.log;"))
        #expect(outputs(imported) == ["all.log: -b.test -*.b.test", "b.log: b.test *.b.test"])
    }

    @Test func aWildcardLeavesOutTheNamesOfOtherServers() throws {
        let servers = server("a.x.test", "access_log /a.log;") + server("*.x.test", "access_log /x.log;")
        #expect(outputs(try nginx(servers)) == ["a.log: -*.x.test | a.x.test", "x.log: *.x.test -a.x.test"])
    }

    @Test func filesOfOneNameStayApart() throws {
        let first = server("a.test", "listen 81; access_log /www/a/logs/access.log;")
        let second = server("a.test", "listen 82; access_log /www/b/logs/access.log;")
        let imported = try nginx(first + second)
        let names = imported.configuration.listeners.map(\.name)
        #expect(outputs(imported) == ["a-access.log: \(names[0])", "b-access.log: \(names[1])"])
    }

    @Test func aServerWithoutALogSharesTheDefaultFile() throws {
        let first = server("a.test", "access_log /var/log/nginx/access.log;")
        let imported = try nginx(first + server("b.test") + server("c.test", "access_log /c.log;"))
        #expect(outputs(imported) == ["access.log: -c.test", "c.log: c.test"])
    }

    @Test(arguments: [0, 1])
    func logsBeyondTheLimitShareOneFile(excess: Int) throws {
        let limit = Configuration.Log.maxAccessOutputs
        let targets = ["/other-sites.log"] + (1..<limit + excess).map { "/s\($0).log" }
        let text = targets.map { server("a.test", "access_log \($0);") }.joined()
        let logs = NginxAccessLogs(NginxScope(enclosingBlocks: [try NginxParser.parseDirectives(of: text, file: "a")]))
        #expect(logs.targetsByOutput.count == limit && logs.targetsByOutput.last == Array(targets[(limit - 1)...]))
        let name = excess == 0 ? "s\(limit - 1).log" : "more-other-sites.log"
        #expect(logs.destination(of: targets[limit - 1]) == "/var/log/apus/" + name)
    }

    @Test func streamsStayOutOfTheLogsOfSites() throws {
        let stream = "stream { server { listen 81; proxy_pass 10.0.0.1:1; } }"
        let first = server("a.test", "access_log /a.log;")
        let split = try nginx("http { \(first + server("b.test", "access_log /b.log;")) } \(stream)")
        let name = split.configuration.listeners[0].name
        #expect(outputs(split) == ["a.log: -b.test \(name)", "b.log: b.test \(name)"])
        let imports = [split, try nginx("http { \(first) } \(stream)"), try nginx(first)]
        let isReported = imports.map { $0.diagnostics.contains { "\($0)".contains("also gets TCP and UDP lines") } }
        #expect(isReported == [false, true, false])
    }

    @Test(arguments: [("/logs/$host.log", "host.log"), ("'/logs/${host}_access.log'", "host_access.log")])
    func variablesInAPathAreReported(target: String, file: String) throws {
        let imported = try nginx(server("a.test", "access_log \(target);"))
        #expect(imported.configuration.log.accessDestination == .file("/var/log/apus/\(file)"))
        #expect(imported.diagnostics.contains { "\($0)".contains("cannot have variables") })
    }

    @Test(arguments: [
        ("b.test", "access_log /b.log; location /x { access_log /a.log; return 204; }", "not by location"),
        ("b.test", "access_log /b.log combined if=$arg_log;", "with match in log.access.outputs"),
        ("~^b", "access_log /b.log;", "selected by a regex"), ("b.test", "access_log /b.log own;", "one format"),
        ("b.test", "location /x { access_log /b.log; return 204; }", "not by location"),
    ])
    func differencesAreReported(name: String, directives: String, message: String) throws {
        let imported = try nginx("log_format own $status; access_log /a.log;" + server("_") + server(name, directives))
        #expect(imported.diagnostics.contains { "\($0)".contains(message) }, "\(imported.diagnostics)")
    }
}

@Suite struct StreamPoolImportTests {
    @Test func tcpPoolsGetNoHTTPKeys() throws {
        let imported = try haproxy(
            """
            defaults
                retry-on conn-failure 503
                option http-buffer-request
            listen db
                mode tcp
                bind :5432
                timeout tunnel 1h
                cookie s insert
                server a 10.0.0.1:5432 cookie a
            """
        )
        var warnings: [String] = []
        _ = try Configuration.load(
            yaml: imported.yaml,
            file: "",
            checkRegex: { _ in nil },
            warn: { warnings.append($0.description) }
        )
        #expect(warnings == [])
        #expect(imported.configuration.listeners[0].timeouts.idle == .seconds(3_600))
        #expect(!imported.outcome.generatedYAML.contains("response"))
    }
}
