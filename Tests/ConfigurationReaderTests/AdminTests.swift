import Base
import Testing

@testable import ApusConfiguration
@testable import ConfigurationReader

@Suite("Admin API access settings")
struct AdminTests {
    private func warnings(_ lines: String...) throws -> [String] {
        var warnings: [String] = []
        _ = try Configuration.load(
            yaml: Sample.minimal + lines.map { $0 + "\n" }.joined(),
            file: "apus.yaml",
            checkRegex: { _ in nil },
            warn: { warnings.append($0.description) }
        )
        return warnings
    }

    @Test("the default allows all local clients")
    func defaults() throws {
        for text in [Sample.minimal, Sample.root("admin: {address: \"127.0.0.1:9901\"}", "metrics: off")] {
            let configuration = try load(text)
            #expect(configuration.adminAddress == .ip("127.0.0.1", port: 9901))
            #expect(configuration.adminAccess == .init())
            #expect(configuration.metricsAddress == nil)
        }
    }

    @Test("all keys are parsed")
    func keys() throws {
        let configuration = try load(
            Sample.root(
                "admin:",
                "  address: [\"unix:/run/apus/admin.sock\", \"0.0.0.0:9901\"]",
                "  token_file: /etc/apus/admin.token",
                "  commands: socket",
                "  hosts: [LB.example.com, lb-1]",
                "metrics: {address: \"0.0.0.0:9903\"}"
            )
        )
        #expect(configuration.adminAddress == .unix("/run/apus/admin.sock"))
        #expect(
            configuration.adminAccess
                == .init(
                    additionalListenAddresses: [.ip("0.0.0.0", port: 9901)],
                    allowedHostNames: ["lb.example.com", "lb-1"],
                    tokenFile: "/etc/apus/admin.token",
                    commandPolicy: .socket
                )
        )
        #expect(configuration.metricsAddress == .ip("0.0.0.0", port: 9903))
    }

    @Test("token file errors are reported at the key")
    func tokenFile() {
        do throws(ConfigurationErrors) {
            _ = try Configuration.load(
                yaml: Sample.root("admin: {address: \"127.0.0.1:1\", token_file: /t}"),
                file: "apus.yaml",
                checkRegex: { _ in nil },
                checkFile: { $0 == .adminTokens("/t") ? [ReferencedFileDiagnostic("/t: is empty")] : [] }
            )
            Issue.record("taken")
        } catch {
            #expect(error.errors.map(\.description) == ["apus.yaml:8:45: error: admin.token_file: /t: is empty"])
        }
    }

    @Test(
        "opening commands on a remotely reachable address causes a warning",
        arguments: ["0.0.0.0:9901", "[::]:9901", "10.0.0.5:9901", "[::ffff:10.0.0.5]:9901", "[fe80::1%eth0]:9901"]
    )
    func open(address: String) throws {
        let found = try warnings("admin: {address: [\"127.0.0.1:1\", \"\(address)\"], commands: all}")
        #expect(found.count == 1)
        #expect(
            found.first?.hasSuffix(
                "admin.address[1]: anyone who can reach \(address) may drain backends; "
                    + "remove 'commands: all', or set token_file"
            ) == true
        )
        #expect(try warnings("admin: {address: \"\(address)\"}") == [])
        #expect(try warnings("admin: {address: \"\(address)\", commands: all, token_file: /t}") == [])
        #expect(try warnings("admin: {address: [\"\(address)\", \"unix:/a\"], commands: socket}") == [])
    }

    @Test(
        "a local address causes no warning",
        arguments: ["127.0.0.1:9901", "127.1.2.3:9901", "[::1]:9901", "[::ffff:127.0.0.1]:9901", "unix:/run/a.sock"]
    )
    func local(address: String) throws {
        #expect(try warnings("admin: {address: \"\(address)\", commands: all}") == [])
    }

    @Test("rejecting all commands causes a warning")
    func noCommands() throws {
        let found = try warnings("admin: {address: \"127.0.0.1:1\", commands: socket}")
        #expect(found.count == 1 && found.first?.contains("admin.commands: all commands are rejected") == true)
    }

    @Test(
        "invalid settings are reported",
        arguments: [
            ("admin: {address: \"127.0.0.1:1\", commands: tcp}", "admin.commands: must be all or socket, got tcp"),
            ("admin: {address: \"127.0.0.1:1\", token_file: token}", "admin.token_file: must be the absolute path"),
            ("admin: {address: \"127.0.0.1:1\", hosts: \"lb:9901\"}", "admin.hosts: must be a host name without port"),
            ("admin: {address: []}", "admin.address: must be a list of addresses"),
            (
                "admin: {address: [\"127.0.0.1:1\", \"0.0.0.0:1\"]}",
                "admin.address[1]: \"0.0.0.0:1\" is taken by admin.address[0]"
            ),
            (
                "metrics: {address: \"0.0.0.0:9901\"}",
                "metrics.address: \"0.0.0.0:9901\" is taken by the default of admin.address"
            ),
            ("metrics: {}", "metrics.address: required key is missing; where Prometheus scrapes /metrics"),
        ]
    )
    func reportsErrors(line: String, message: String) {
        let found = failures(of: Sample.root(line))
        #expect(found.count == 1 && found.first?.contains(" error: " + message) == true, "\(found)")
    }

    @Test("the highest per-instance port limits the instance number")
    func instances() throws {
        #expect(try load(Sample.root("admin: off")).maxInstanceNumberWithValidPorts == nil)
        #expect(try load(Sample.root("metrics: {address: \"127.0.0.1:65530\"}")).maxInstanceNumberWithValidPorts == 6)
    }
}
