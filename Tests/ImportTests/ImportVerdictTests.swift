import ApusConfiguration
import Base
import ConfigurationReader
import Testing

@testable import Import

@Suite("Differences that an import must avoid or report") struct ImportVerdictTests {
    @Test(arguments: [
        ("rewrite ^/blog(.*) https://blog.test$1?;", "https://blog.test${1}"),
        ("return 301 https://$host$moved;", "https://${host}${map:moved}"),
        ("return 301 https://a.test:8443$moved;", "https://a.test:8443${map:moved}"),
        ("return 301 https://a.test$http_x_path;", "https://a.test${header:x-path}"),
    ])
    func aVariableAfterTheHostMayBeThePath(directive: String, location: String) throws {
        let imported = try nginx("map $uri $moved { /a /b; } server { \(directive) }")
        #expect(imported.yaml.contains(location) && !imported.yaml.contains("redirect:"), "\(imported.yaml)")
    }

    @Test(arguments: [(#"~^/a\?(.*)"#, true), ("~^/a[?](.*)", true), ("~b=(.*)", true), ("~^/a/?(.*)", false)])
    func aMapSeesTheQueryOrSaysThatItDoesNot(pattern: String, namesQuery: Bool) throws {
        let imported = try nginx("map $request_uri $to { \(pattern) /$1; } server { return 301 $to; }")
        #expect(imported.yaml.contains("${query}") == namesQuery, "\(imported.yaml)")
        #expect(imported.remarks == (namesQuery ? [] : ["1 changed map $request_uri $to"]))
    }

    @Test(arguments: [
        "resolver dns.test:8600 gone.test 10.0.0.53; server { set $a a.test; location / { proxy_pass http://$a; } }",
        "resolvers r\n nameserver a dns.test:8600\n nameserver b gone.test:53\n nameserver c 10.0.0.53:53\nlisten a\n bind :81\n server a a.test:80",
    ])
    func nameServersAreResolved(text: String) throws {
        let importer = Importer(environment: TestFiles(files: ["/a": text]), checkRegex: { _ in nil }) {
            $0 == "dns.test" ? ["::1", "10.0.0.1"] : []
        }
        let outcome = try importer.importFiles(at: ["/a"], format: text.contains("{") ? .nginx : .haproxy)
        let configuration = try Configuration.load(yaml: outcome.generatedYAML, file: "a", checkRegex: { _ in nil })
        #expect(
            configuration.resolver.nameServers == [
                .ip("::1", port: 8_600), .ip("10.0.0.1", port: 8_600), .ip("10.0.0.53", port: 53),
            ]
        )
        for (name, severity) in [("dns.test", ImportDiagnostic.Severity.changed), ("gone.test", .notImported)] {
            #expect(outcome.diagnostics.contains { $0.severity == severity && $0.advice.hasPrefix(name) })
        }
    }

    @Test(arguments: [
        ("http-request redirect scheme https", true), ("monitor-uri /alive", true),
        ("http-request deny deny_status 200", true),
        ("stats uri /s\nhttp-request return status 200", true), ("http-request use-service lua.hello", true),
        ("", false),
        ("stats uri /s\nhttp-request deny unless { src 10.0.0.1 }", false),
        ("http-request use-service prometheus-exporter", false),
    ])
    func onlyAMereStatusPageLosesItsListener(rules: String, listens: Bool) throws {
        let imported = try haproxy("defaults\nmode http\nstats enable\nfrontend a\nbind :81\n\(rules)")
        #expect(imported.yaml.contains(":81") == listens, "\(imported.yaml)")
    }

    @Test func aStatusPageNeedsNoAction() throws {
        let imports = [
            try site("stats uri /stats"), try site("http-request use-service prometheus-exporter if { path /metrics }"),
            try nginx("server { location /status { stub_status; } }"),
        ]
        for imported in imports {
            #expect(imported.yaml.contains("status: 501") && !imported.diagnostics.contains(where: \.needsAction))
        }
        #expect(try site("http-request use-service lua.a if { path /a }").diagnostics.contains(where: \.needsAction))
        #expect(
            try site("", backend: "server a 10.0.0.1:80 redir http://a.test").diagnostics.contains(where: \.needsAction)
        )
    }

    @Test func aDeniedSuffixKeepsItsPort() throws {
        let imported = try site("http-request deny if { hdr_end(host) .a.test .b.test:8080 }")
        #expect(imported.yaml.contains(#"b\.test:8080"#) && imported.remarks == [], "\(imported.yaml)")
        #expect(try !site("http-request deny if { hdr_end(host) .a.test .a.test:8080 }").yaml.contains("8080"))
    }

    @Test(arguments: [("", true), ("proxy_set_header X-ID $request_id;", false)])
    func aRequestIDThatOnlyTheLogUsesIsReported(directive: String, isReported: Bool) throws {
        let imported = try nginx(
            "log_format a $request_id; access_log /dev/stdout a; server { location / { \(directive) proxy_pass http://10.0.0.1; } }"
        )
        #expect(imported.diagnostics.contains { $0.advice.contains("request_id: true") } == isReported)
    }
}
