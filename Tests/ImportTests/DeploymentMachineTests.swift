import ApusConfiguration
import Base
import ConfigurationReader
import Testing

@testable import Import

@Suite("Import on a host with the Apus package")
struct DeploymentMachineTests {
    private static let host = DeploymentMachine(
        configurationFiles: ["/etc/apus/apus.yaml", "/usr/share/apus/apus.yaml"],
        systemdSocketsByName: ["http": [.ip("::", port: 80)], "health": [.ip("::", port: 9_902)]]
    )
    private static let packaged = """
        cluster:
          address: 127.0.0.1:7946
          join: ["127.0.0.1:7946", "127.0.0.1:7947"]
          key_file: /etc/apus/cluster.key
        listeners: {web: {socket: http, pool: web}}
        pools: {web: {backends: "127.0.0.1:8000"}}
        health: {socket: health}
        admin: {address: "unix:/run/apus/admin.sock"}
        """

    /// Imports for the host and validates the result as its instances would.
    private func imported(
        _ text: String,
        own: String = Self.packaged,
        sockets: [String: [Endpoint]] = Self.host.systemdSocketsByName
    ) throws -> (outcome: Importer.Outcome, configuration: Configuration) {
        let files = TestFiles(files: [
            "/etc/nginx/nginx.conf": text, "/etc/apus/apus.yaml": own, "/usr/share/apus/apus.yaml": Self.packaged,
        ])
        let host = DeploymentMachine(configurationFiles: Self.host.configurationFiles, systemdSocketsByName: sockets)
        let outcome = try Importer(environment: files, checkRegex: { _ in nil })
            .importFiles(at: ["/etc/nginx/nginx.conf"], format: .nginx, targetHost: host)
        #expect(outcome.validationErrors == [], "\(outcome.generatedYAML)")
        let configuration = try Configuration.load(
            yaml: outcome.generatedYAML,
            file: "apus.yaml",
            host: LocalMachineInfo(instanceCount: 3, systemdAddressesBySocketName: sockets),
            checkRegex: { _ in nil }
        )
        return (outcome, configuration)
    }

    private static func server(_ listens: String...) -> String {
        listens.map { "server { listen \($0); location / { proxy_pass http://10.0.0.1:8000; } }" }
            .joined(separator: "\n")
    }

    @Test("keeps the node settings and uses the systemd sockets")
    func sections() throws {
        let (outcome, configuration) = try imported(Self.server("80"))
        #expect(configuration.cluster?.seedAddresses.count == 2)
        #expect(configuration.healthEndpoint?.systemdSocketName == "health")
        #expect(outcome.generatedYAML.contains("admin: {address: \"unix:/run/apus/admin.sock\"}"))
        #expect(configuration.listeners.map(\.systemdSocketName) == ["http"])
        #expect(configuration.pools.map(\.name) != ["web"])
        #expect(outcome.setupCommands == [])
    }

    @Test("lists the commands to create additional systemd sockets")
    func ports() throws {
        let (outcome, configuration) = try imported(Self.server("80", "443", "8080", "127.0.0.1:8081"))
        #expect(configuration.listeners.map(\.systemdSocketName) == ["http", "https", "http-8080", "http-8081"])
        let command = "sudo /usr/libexec/apus/hold-port"
        let commands = [
            "\(command) https 0.0.0.0:443", "\(command) http-8080 0.0.0.0:8080", "\(command) http-8081 127.0.0.1:8081",
        ]
        #expect(outcome.setupCommands == commands)
        for command in commands { #expect(outcome.generatedYAML.contains("\n# \(command)\n")) }
        let held: [String: [Endpoint]] = [
            "http": [.ip("::", port: 80)], "https": [.ip("::", port: 8_443)],
            "http-8080": [.ip("0.0.0.0", port: 8_080)], "http-8081": [.ip("127.0.0.1", port: 8_081)],
        ]
        let later = try imported(Self.server("80", "443", "8080", "127.0.0.1:8081"), sockets: held)
        #expect(later.outcome.setupCommands == [])
    }

    @Test("the package's socket for HTTP, which is always open, gets a listener")
    func otherPort() throws {
        let (outcome, configuration) = try imported(Self.server("8080"))
        #expect(configuration.listeners.map(\.systemdSocketName) == ["http"])
        #expect(outcome.setupCommands == ["sudo /usr/libexec/apus/hold-port http 0.0.0.0:8080"])
    }

    @Test(
        "uses the packaged defaults if a shell redirect has truncated the host's file",
        arguments: ["", "a: [", "#"]
    )
    func emptied(own: String) throws {
        let (outcome, configuration) = try imported(Self.server("80"), own: own)
        #expect(configuration.cluster?.seedAddresses.count == 2)
        #expect(outcome.generatedYAML.contains("copied from /usr/share/apus/apus.yaml"))
    }

    @Test("omits sections that the host's file does not have")
    func removed() throws {
        let own = "listeners: {web: {socket: http, pool: web}}\npools: {web: {backends: \"127.0.0.1:8000\"}}\n"
        let (_, configuration) = try imported(Self.server("80"), own: own)
        #expect(configuration.cluster == nil)
        #expect(configuration.healthEndpoint == nil)
    }
}
