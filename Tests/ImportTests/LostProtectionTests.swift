import ApusConfiguration
import ConfigurationReader
import Testing

@testable import Import

@Suite("An import that loses a protection does not load") struct LostProtectionTests {
    private func location(_ directive: String) throws -> Imported {
        try nginx("server { listen 80; location / { \(directive); proxy_pass http://10.0.0.1; } }")
    }

    private func load(_ yaml: String) throws(ConfigurationErrors) {
        _ = try Configuration.load(yaml: yaml, file: "apus.yaml", checkRegex: { _ in nil })
    }

    @Test func theFileLoadsOnceTheReportedLineIsDeleted() throws {
        let yaml: String = try site("rate-limit sessions 10").outcome.guardedYAML
        let errors = try #require(throws: ConfigurationErrors.self) { try load(yaml) }.errors
        try #require(errors.count == 1 && errors[0].message.contains("delete this line"))
        var lines: [Substring] = yaml.split(separator: "\n", omittingEmptySubsequences: false)
        #expect(lines[..<(errors[0].location.line - 1)].contains { $0.contains("PROTECTION LOST") })
        lines.remove(at: errors[0].location.line - 1)
        try load(lines.joined(separator: "\n"))
    }

    @Test(arguments: [
        ("proxy_cookie_flags ~ secure", true), ("proxy_cookie_flags id samesite=lax", true),
        ("proxy_cookie_flags ~ $flags", true), (#"proxy_cookie_path / "/; HttpOnly""#, true),
        ("set_cookie_flag * HttpOnly", true), ("proxy_cookie_flags off", false),
        ("proxy_cookie_flags secure nohttponly samesite=none", false), ("proxy_cookie_path ~^/secure /", false),
        ("sub_filter a b", false),
    ])
    func cookieFlagsCount(directive: String, isLost: Bool) throws {
        let outcome: Importer.Outcome = try location(directive).outcome
        #expect(outcome.losesProtection == isLost && (outcome.guardedYAML != outcome.generatedYAML) == isLost)
    }

    @Test func cookieFlagsOfHAProxyAreImportedOrCount() throws {
        #expect(try site(#"rspirep ^(set-cookie:.*) \1;\ Secure"#).outcome.losesProtection)
        let backend: String = "cookie id insert httponly attr 'SameSite=Strict; Secure'\nserver a 10.0.0.1:80 cookie a"
        let sticky: Imported = try site("", backend: backend)
        #expect(sticky.yaml.contains("secure: true") && sticky.yaml.contains("same_site: strict"))
        let constant: Imported = try site("use_backend other if { req.cook(id) b }", backend: backend)
        #expect(constant.yaml.contains("id=a; path=/; HttpOnly; SameSite=Strict; Secure"))
    }

    @Test(arguments: [
        ("", "disabled"), ("defaults\ndisabled", ""), ("defaults off\ndisabled\ndefaults", "from off"),
    ])
    func aDisabledProxyIsOmitted(defaults: String, own: String) throws {
        let header: String = own.hasPrefix("from") ? " \(own)" : "\n\(own)"
        let imported: Imported = try haproxy(
            """
            \(defaults)
            listen shop
                enabled
                bind 127.0.0.1:80
                server a 10.0.0.1:80
            listen debug\(header)
                bind 127.0.0.1:81
                rate-limit sessions 10
                server b 10.0.0.2:80
            """
        )
        #expect(imported.configuration.listeners.map(\.name) == ["shop"] && !imported.yaml.contains("10.0.0.2"))
        #expect(imported.outcome.diagnostics.filter(\.needsAction) == [])
    }

    @Test func aDisabledBackendRespondsWith503() throws {
        let imported: Imported = try site("", backend: "disabled\nserver a 10.0.0.1:80")
        #expect(imported.yaml.contains("status: 503") && !imported.yaml.contains("10.0.0.1"))
    }

    @Test func noPortReplacesADisabledFrontend() throws {
        #expect(try site("disabled").configuration.listeners.map(\.name) == ["nowhere"])
    }
}
