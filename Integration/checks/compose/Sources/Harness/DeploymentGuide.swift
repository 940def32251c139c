import Foundation

/// Follows `docs/several-hosts.md` on the machines of the `bare` profile in `docker-compose.yml`.
package struct DeploymentGuide: Sendable {
    /// The client-facing address of the guide's layer 4 load balancer.
    package static let address: String = "10.231.70.60"

    private static let hosts: [String] = (1...4).map { "lb-\($0)" }
    private static let loadBalancer: String = "l4"
    private static let integration: URL = URL(filePath: #filePath).appending(path: "../../../../..").standardized
    /// The prefixes of the guide's addresses, and their replacements in the test environment.
    private static let addresses: [String: String] = [
        "10.0.0.1": "10.231.71.6", "10.0.1.1": "10.231.73.2", "192.0.2.10": address,
    ]

    /// A second-level heading and the text below it.
    package struct Section: Sendable {
        /// The heading.
        package var title: String
        var text: String
    }

    /// The guide's sections, in order.
    package let sections: [Section]
    /// The working directory of the guide's commands.
    private let directory: URL

    /// Boots machines without Apus, runs a closure, and removes the machines.
    ///
    /// - Parameter body: Called once all machines have booted.
    /// - Throws: The error of `body`, or of a container that does not start.
    package static func run(_ body: (DeploymentGuide) async throws -> Void) async throws {
        let guide = try DeploymentGuide()
        defer { try? FileManager.default.removeItem(at: guide.directory) }
        do {
            try await guide.start()
            try await body(guide)
        } catch {
            try? await removeContainers()
            throw error
        }
        try await removeContainers()
    }

    /// The address from which a host connects to backends.
    ///
    /// - Parameter number: The number in the host's name.
    /// - Returns: The host's address on the backend network.
    package static func backendsAddress(ofHost number: Int) -> String { "10.231.73.6\(number)" }

    /// Saves a section's files, opens the ports in its table, runs its commands and compares their output.
    ///
    /// - Parameter section: One of ``sections``.
    /// - Throws: ``Command/Failure`` if a command fails or prints something else than the guide shows.
    package func follow(_ section: Section) async throws {
        for file in section.text.matches(of: #/(?s)Save this file as `([^`]+)`.*?```\w+\n(.*?)```/#) {
            try Data(file.2.utf8).write(to: directory.appending(path: String(file.1)))
        }
        for row in section.text.matches(of: #/\n\| ([\d–]+) \| ([^|]+) \|/#) {
            try await Self.open(ports: row.1, protocols: row.2)
        }
        try Data(section.text.utf8).write(to: directory.appending(path: "section.md"))
        let stubs = Self.integration.appending(path: "checks/compose/workstation").path
        let path = stubs + ":" + ProcessInfo.processInfo.environment["PATH", default: "/usr/bin"]
        let script = Self.integration.appending(path: "support/follow.py").path
        try await Command.run(
            ["env", "--chdir", directory.path, "no_proxy=*", "PATH=" + path, "python3", script, "section.md"],
            within: .seconds(240)
        )
    }

    /// Saves the journals of the machines, which are gone by the time the suite collects its diagnostics.
    ///
    /// - Parameter scenario: The name of the scenario that failed.
    package func saveJournals(of scenario: String) async {
        for name in Self.hosts + [Self.loadBalancer] {
            await TestEnvironment.save(Report.directory.appending(path: "failures/\(scenario)"), name + ".log") {
                try await Docker.shell(in: name, "journalctl --no-pager --output=short-precise")
            }
        }
    }

    private init() throws {
        let page = try String(contentsOf: Self.integration.appending(path: "../docs/several-hosts.md"), encoding: .utf8)
        let text = Self.addresses.reduce(page) { $0.replacingOccurrences(of: $1.key, with: $1.value) }
        sections = text.components(separatedBy: "\n## ").dropFirst().map {
            Section(title: String($0.prefix { $0 != "\n" }), text: $0)
        }
        directory = FileManager.default.temporaryDirectory.appending(path: "apus-guide-\(UUID())")
    }

    private func start() async throws {
        let packages = directory.appending(path: ".build-deb")
        try FileManager.default.createDirectory(at: packages, withIntermediateDirectories: true)
        let source = Docker.prefix + ApusHost.first.container + ":/srv/apus.deb"
        try await Command.run(["docker", "cp", source, packages.appending(path: "apus_test.deb").path])
        try await Self.removeContainers()
        for name in Self.hosts + [Self.loadBalancer] { try await Docker.scale(name, to: 1) }
        try await concurrently(Self.hosts + [Self.loadBalancer]) { try await Docker.awaitBoot(of: $0) }
        let firewall = """
            set -e; iptables --policy INPUT DROP; iptables --append INPUT --in-interface lo --jump ACCEPT
            iptables --append INPUT --match conntrack --ctstate ESTABLISHED,RELATED --jump ACCEPT
            """
        try await concurrently(Self.hosts) { try await Docker.shell(in: $0, firewall) }
    }

    private static func open(ports: Substring, protocols: Substring) async throws {
        let range = ports.replacingOccurrences(of: "–", with: ":")
        for name in protocols.lowercased().components(separatedBy: " and ") {
            let rule = "iptables --append INPUT --protocol \(name) --dport \(range) --jump ACCEPT"
            try await concurrently(hosts) { try await Docker.shell(in: $0, rule) }
        }
    }

    private static func removeContainers() async throws {
        _ = try await Command.result(["docker", "rm", "--force"] + (hosts + [loadBalancer]).map { Docker.prefix + $0 })
    }
}
