package import ApusConfiguration

/// The target host of an import, on which Apus is installed from the package.
package struct PackagedHost: Sendable {
    /// Sections that configure the node itself.
    ///
    /// A reload does not change them.
    private static let nodeSections = ["node", "cluster", "health", "admin", "metrics"]
    /// The command that makes systemd hold a listening socket.
    private static let holdPortCommand = "sudo /usr/libexec/apus/hold-port"

    /// The host's configuration file, then the packaged default, which is used if the first is empty.
    let configurationFiles: [String]
    /// The addresses of the systemd sockets, by socket name.
    let systemdSockets: [String: [Endpoint]]

    /// Creates a host from its configuration files and systemd sockets.
    package init(configurationFiles: [String], systemdSockets: [String: [Endpoint]]) {
        (self.configurationFiles, self.systemdSockets) = (configurationFiles, systemdSockets)
    }

    /// Copies the host's node settings into the configuration and assigns shared systemd sockets to its listeners.
    ///
    /// Returns the commands to run before the configuration can be used.
    func applyHostSettings(_ site: inout ImportedConfig, _ environment: any ConfigurationEnvironment) -> [String] {
        for file in self.configurationFiles {
            guard let bytes = try? environment.bytes(of: file),
                let document = try? YAMLDocument.read(bytes, file: file), !document.entries.isEmpty
            else { continue }
            for section in Self.nodeSections { site.settings[section] = document[section].map(Setting.init) }
            site.comments.append("Node settings are copied from \(file).")
            break
        }
        let commands = self.assignSystemdSockets(&site)
        if !commands.isEmpty {
            site.comments.append("All instances share a port that systemd holds. Run this before the file is used:")
            site.comments += commands
        }
        return commands
    }

    private func assignSystemdSockets(_ site: inout ImportedConfig) -> [String] {
        var commands: [String] = []
        var taken = Set(site.listeners.compactMap { $0.settings["socket"]?.text })
        let others = site.listeners.indices.filter {
            site.listeners[$0].kind != .udp && site.listeners[$0].settings["socket"] == nil
        }
        for index in others {
            let address = site.listeners[index].address
            // The packaged systemd socket units always start, so assign them to ports that the configuration uses.
            let usual = address.hasSuffix(":443") ? "https" : "http"
            let reserved = taken.union(["http", "https", "health"])
            let name =
                taken.contains(usual) ? NameSanitizer.uniqueName(site.listeners[index].name, taken: reserved) : usual
            taken.insert(name)
            site.listeners[index].settings["socket"] = .text(name)
            let isHeld = self.systemdSockets[name].map {
                address.hasSuffix(":443") || $0.contains { $0.text == address }
            }
            if isHeld != true { commands.append("\(Self.holdPortCommand) \(name) \(address)") }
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
