import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("The log section") struct LogTests {
    private func log(_ text: String) throws -> Configuration.Log { try load(Sample.root("log: \(text)")).log }

    @Test func accessMayBeJustADestination() throws {
        #expect(
            try self.log("{access: stdout}") == .init(level: .info, accessDestination: .stdout, accessFormat: .json)
        )
        #expect(try self.log("{access: {to: /a/b.log}}") == self.log("{access: /a/b.log}"))
        #expect(try self.log("{access: {to: off, format: combined}}").accessDestination == .off)
    }

    @Test func aFormatIsJSONOrCombinedOrATemplate() throws {
        #expect(try self.log("{access: {to: stdout, format: json}}").accessFormat == .json)
        let combined = try self.log("{access: {to: stdout, format: combined}}").accessFormat
        guard case .template(let template) = combined else {
            Issue.record("it is \(combined)")
            return
        }
        #expect(template.unknownVariableNames == [] && template.parts.count == 16)
        let own = try self.log(#"{access: {to: stdout, format: "${client_ip}\t${status|0} ${header:X-A|none}"}}"#)
        let parts: [Template.Part] = [
            .value(.clientAddress, fallback: ""), .text("\t"), .logged(.status, fallback: "0"), .text(" "),
            .value(.header("x-a"), fallback: "none"),
        ]
        guard case .template(let template) = own.accessFormat else {
            Issue.record("it is \(own.accessFormat)")
            return
        }
        #expect(template.parts == parts)
    }

    @Test func secretsAreRedactedByDefault() throws {
        #expect(try self.log("{access: stdout}").redactsAccessLog)
        #expect(try self.log("{access: {to: stdout}}").redactsAccessLog)
        #expect(try !self.log("{access: {to: stdout, redact: false}}").redactsAccessLog)
    }

    @Test func aBlockScalarLosesItsTrailingNewline() throws {
        let yaml = Sample.root("log:", "  access:", "    to: stdout", "    format: |", "      ${status} ${path}")
        #expect(try load(yaml).log == self.log("{access: {to: stdout, format: \"${status} ${path}\"}}"))
    }

    @Test func aSyslogServerMayHaveBothLogs() throws {
        #expect(try self.log("{access: syslog}") == .init(level: .info, accessDestination: .syslog(.init())))
        let server = try #require(try self.log("{syslog: 10.0.0.5:514}").syslog)
        #expect(server.address == .ip("10.0.0.5", port: 514) && server.transport == .udp)
        #expect(server.facility.code == 16 && server.tag == "apus")
        let own = "{address: \"logs.example.com:601\", transport: tcp, facility: daemon, tag: edge}"
        let log = try self.log("{access: {to: syslog, format: combined}, syslog: \(own)}")
        #expect(log.syslog?.facility.code == 3 && log.syslog?.tag == "edge")
        #expect(log.accessDestination == log.syslog.map { .syslog($0) })
    }

    @Test func messagesHaveALimit() throws {
        #expect(try self.log("{access: stdout}").maxMessageSize == nil)
        #expect(try self.log("{access: stdout, max_message_size: 2KiB}").maxMessageSize == 2_048)
        let found = failures(of: Sample.root("log: {max_message_size: 1023B}"))
        #expect(found.count == 1 && found.first?.contains("log.max_message_size: must be 1KiB to 1MiB") == true)
    }

    @Test(arguments: [
        ("10.0.0.5", "log.syslog: must be HOST:PORT or unix:PATH, got 10.0.0.5"),
        ("{facility: local8}", "local8"),
        ("{tag: a b}", "log.syslog.tag: must be a name of up to 48 printable ASCII characters without spaces"),
    ])
    func aWrongServerIsReportedWithARemedy(server: String, error: String) {
        let found = failures(of: Sample.root("log: {syslog: \(server)}"))
        #expect(found.count == 1 && found.first?.contains(error) == true, "\(found)")
    }

    @Test(arguments: [
        ("{format: json}", "log.access.to: required key is missing; the log destination, such as stdout or"),
        ("{to: access.log}", "log.access.to: must be off, stdout, syslog or the absolute path of"),
        ("{to: stdout, format: jsn}", #"${client_ip} ${status}, got jsn; did you mean "json"?"#),
        ("{to: stdout, format: $remote_addr $status}", "; write ${status} for $status"),
        ("{to: stdout, format: \"${statsu}\"}", #""${statsu}" is not a known variable; did you mean "status"?"#),
        ("{to: stdout, format: \"${1}\"}", "${1} is a regex capture group, which a log format cannot use; remove it"),
        ("{to: stdout, format: \"${path}\\n${path}\"}", "must be one line without control characters other than tabs"),
        ("{to: stdout, form: json}", "log.access.form: unknown key; did you mean \"format\"?"),
    ])
    func errorsIncludeARemedy(access: String, error: String) {
        let found = failures(of: Sample.root("log: {access: \(access)}"))
        #expect(found.count == 1 && found.first?.contains(error) == true, "\(found)")
    }

    @Test func logVariablesAreUnavailableInRoutes() {
        #expect(Template("${status}").unknownVariableNames == ["status"])
        #expect(Template("${status}", isAccessLogFormat: true).unknownVariableNames == [])
    }

    @Test(arguments: ["off", "'off'", "no", "false"])
    func everyFalseValueDisablesTheAccessLog(value: String) throws {
        #expect(try load(Sample.routes("- pool: api") + "log: {access: \(value)}\n").log.accessDestination == .off)
    }
}
