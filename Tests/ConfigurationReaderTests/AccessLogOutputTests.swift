import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("The outputs of the access log") struct AccessLogOutputTests {
    private func log(_ access: String) throws -> Configuration.Log {
        try load(Sample.root("log: {access: \(access), syslog: '10.0.0.5:514'}")).log
    }

    @Test func outputsHaveConditionsAndSamples() throws {
        let match = "[{status: [404, 5xx], failed: false}, {host: '*.A.test', except_host: b.a.test, slower: 1s}]"
        let log = try self.log("{outputs: [{to: /a, match: \(match)}, {to: off}, {to: syslog, sample: 0.5%}]}")
        let conditions: [Configuration.Log.AccessCondition] = [
            .init(statuses: [404...404, 500...599], isFailed: false),
            .init(hosts: [.wildcard(suffix: "a.test")], excludedHosts: [.exact("b.a.test")], minDuration: .seconds(1)),
        ]
        let server = try #require(log.syslog)
        let expected: [Configuration.Log.AccessOutput] = [
            .init(destination: .file("/a"), conditions: conditions),
            .init(destination: .syslog(server), samplePerMillion: 5_000),
        ]
        #expect(log.accessOutputs == expected)
    }

    @Test func onlyOutputsGetOneSpelling() throws {
        let log = try self.log("{outputs: [{to: /d//b}, {to: /d/./b}, {to: /d/../b}, {to: /dev//stdout}]}")
        #expect(log.accessOutputs.map(\.destination) == [.file("/d/b"), .file("/d/b"), .file("/d/../b"), .stdout])
        #expect(try self.log("{to: /dev/stdout}").accessDestination == .file("/dev/stdout"))
    }

    @Test func furtherNamesKeepRedactionOn() throws {
        let log = try self.log("{to: stdout, redact: [email], mask_client: true}")
        #expect(log.redactsAccessLog && log.redactedParameters == ["email"] && log.masksClient)
    }

    @Test(arguments: [
        ("{to: stdout, outputs: {to: stdout}}", "log.access.to: 'to' and 'outputs' are mutually exclusive"),
        ("{outputs: []}", "log.access.outputs: must be a list of outputs"),
        ("{outputs: [{sample: 1%}]}", "outputs[0].to: required key is missing"),
        ("{outputs: [\(String(repeating: "{to: stdout}, ", count: 4_097))]}", "at most 4096 entries, got 4097"),
        ("'/var/log/${host}.log'", "log.access: must be a fixed path without variables"),
        ("{outputs: {to: stdout, sample: 1}}", "write 1% for a percentage"),
        ("{outputs: {to: stdout, match: {}}}", "match: matches every line"),
        ("{outputs: {to: stdout, match: {status: 5}}}", "status: must be a status 100 to 999, or a class or range"),
        ("{outputs: {to: stdout, match: {host: 'a.test:80'}}}", "leave the port out"),
        ("{to: stdout, redact: flase}", "redact: must be true or false, got flase; for further parameters"),
        ("{to: stdout, redact: ['utm_*']}", "redact[0]: * is not a wildcard here; list each parameter"),
        ("{to: stdout, redact: [123]}", "redact[0]: must be a parameter name with ASCII letters"),
    ])
    func errors(access: String, error: String) {
        let found = failures(of: Sample.root("log: {access: \(access)}"))
        #expect(found.count == 1 && found.first?.contains(error) == true, "\(found)")
    }

    @Test(arguments: [("web", 0), ("wbe", 1)])
    func anUnknownListenerDrawsAWarning(name: String, count: Int) throws {
        let yaml = Sample.root("log: {access: {outputs: {to: stdout, match: {listener: \(name)}}}}")
        var warnings: [ConfigurationError] = []
        _ = try Configuration.load(yaml: yaml, file: "", checkRegex: { _ in nil }, warn: { warnings.append($0) })
        #expect(warnings.count == count)
    }
}
