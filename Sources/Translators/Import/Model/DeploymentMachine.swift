package import Base
import ConfigurationReader

/// The machine that will run the imported configuration, with Apus installed from its system package.
package struct DeploymentMachine: Sendable {
    /// Sections that configure the node itself.
    ///
    /// A reload does not change them.
    private static let nodeSectionNames = ["node", "cluster", "health", "admin", "metrics"]
    /// The command that makes systemd hold a listening socket.
    private static let systemdHoldPortCommand = "sudo /usr/libexec/apus/hold-port"

    /// The paths to try, in order: the host's Apus configuration file, then the package's default file if the first is
    /// empty.
    let configurationFiles: [String]
    /// The addresses of the systemd sockets, by socket name.
    let systemdSocketsByName: [String: [Endpoint]]

    /// Creates a host from its configuration files and systemd sockets.
    package init(configurationFiles: [String], systemdSocketsByName: [String: [Endpoint]]) {
        (self.configurationFiles, self.systemdSocketsByName) = (configurationFiles, systemdSocketsByName)
    }

    /// Copies node settings from the target host's Apus configuration, and assigns systemd sockets to the imported listeners.
    ///
    /// Returns the shell commands that the operator must run to set up those sockets.
    func applyNodeSettingsReturningCommands(
        to config: inout ImportedConfig,
        _ environment: any ConfigurationEnvironment
    ) -> [String] {
        for file in self.configurationFiles {
            guard let bytes = try? environment.readFile(at: file),
                let document = try? YAMLDocument.read(bytes, file: file), case .mapping(let entries) = document.value,
                !entries.isEmpty
            else { continue }
            for section in Self.nodeSectionNames { config.settings[section] = document[section].map(Setting.init) }
            config.comments.append("Node settings are copied from \(file).")
            break
        }
        let commands = self.assignSystemdSocketsReturningCommands(in: &config)
        if !commands.isEmpty {
            config.comments.append("All instances share systemd's listening sockets. Before using this file, run:")
            config.comments += commands
        }
        return commands
    }

    private func assignSystemdSocketsReturningCommands(in config: inout ImportedConfig) -> [String] {
        var commands: [String] = []
        var taken = Set(config.listeners.compactMap { $0.settings["socket"]?.text })
        let others = config.listeners.indices.filter {
            config.listeners[$0].kind != .udp && config.listeners[$0].settings["socket"] == nil
        }
        for index in others {
            let address = config.listeners[index].address
            // Prefer the package's `http` and `https` systemd socket units, because they start even if no listener uses
            // them.
            let usual = address.hasSuffix(":443") ? "https" : "http"
            let reserved = taken.union(["http", "https", "health"])
            let name =
                taken.contains(usual) ? NameSanitizer.uniqueName(config.listeners[index].name, taken: reserved) : usual
            taken.insert(name)
            config.listeners[index].settings["socket"] = .text(name)
            let isHeld = self.systemdSocketsByName[name].map {
                address.hasSuffix(":443") || $0.contains { $0.text == address }
            }
            if config.listeners[index].settings["http3"] != nil {
                commands.append("\(Self.systemdHoldPortCommand) --http3 \(name) \(address)")
            }
            if isHeld != true {
                commands.append("\(Self.systemdHoldPortCommand) \(name) \(address)")
            }
        }
        return commands
    }
}

extension Setting {
    /// Copies a value verbatim from an Apus configuration file.
    fileprivate init(_ document: YAMLDocument) {
        switch document.value {
        case .text(let text): self = .text(text)
        case .list(let elements): self = .list(elements.map(Self.init))
        case .mapping(let entries):
            self = .mapping(Settings(entries: entries.map { .init(key: $0.key, value: Self($0.document)) }))
        }
    }
}
