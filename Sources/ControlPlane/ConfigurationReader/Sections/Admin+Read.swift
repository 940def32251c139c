import ApusConfiguration
import Base

/// The parsed `admin` section.
struct AdminSection {
    /// The maximum number of admin addresses.
    private static let maxAddresses = 8
    /// The maximum number of host names in `admin.hosts`, which browsers may use to reach the admin API.
    private static let maxAllowedHosts = 64

    /// The admin API's addresses, each with the configuration value that sets it; empty with `admin: off`.
    private(set) var addresses: [(endpoint: Endpoint, field: ConfigurationValue)] = []
    /// The admin API's access control settings.
    private(set) var access = Configuration.AdminAccess()

    init(_ field: ConfigurationValue) {
        if field.isOff { return }
        guard case .mapping = field.value else {
            field.reportExpected("off or a mapping with the key address")
            return
        }
        guard let section = ConfigurationSection(field, TopLevelKeys.admin) else { return }
        addresses = Self.readAddresses(section)
        access.additionalListenAddresses = addresses.dropFirst().map(\.endpoint)
        access.allowedHostNames =
            section.field("hosts")?.list(of: "host names", limit: Self.maxAllowedHosts).compactMap(Self.readAllowedHost)
            ?? []
        access.tokenFile = section.readOptional("token_file") { field in
            guard let path = field.absolutePath(of: "a file") else { return nil }
            field.report.deferCheck(file: .adminTokens(path), at: field)
            return path
        }
        access.commandPolicy = section.choice("commands") ?? .all
        access.opensBasicCommands = access.commandPolicy == .all && section.field("commands") != nil
        self.warnOfLikelyMistakes(section)
    }

    private static func readAddresses(_ section: ConfigurationSection) -> [(
        endpoint: Endpoint, field: ConfigurationValue
    )] {
        let purpose = "where the admin API listens, such as 127.0.0.1:9901"
        guard let field = section.requiredField("address", hintIfMissing: purpose) else { return [] }
        let fields = if case .list = field.value { field.list(of: "addresses", limit: maxAddresses) } else { [field] }
        return fields.compactMap { field in field.endpoint(for: .listening).map { ($0, field) } }
    }

    private static func readAllowedHost(_ field: ConfigurationValue) -> String? {
        let expected = "a host name without port, such as lb.example.com"
        guard let name = field.text(expecting: expected) else { return nil }
        guard NameSyntax.isDomain(name) else {
            field.reportExpected(expected)
            return nil
        }
        return name.lowercased()
    }

    /// Warns about admin settings that are valid but probably unintended.
    private func warnOfLikelyMistakes(_ section: ConfigurationSection) {
        let hasSocket = addresses.contains { if case .unix = $0.endpoint { true } else { false } }
        if access.commandPolicy == .socket, !hasSocket, !addresses.isEmpty {
            section.field("commands")?.reportWarning(
                "all commands are rejected: 'address' has no Unix socket; add one, such as unix:/run/apus/admin.sock"
            )
        }
        guard section.field("token_file") == nil, access.opensBasicCommands else { return }
        for (endpoint, field) in addresses where !endpoint.isLocalOnly {
            field.reportWarning(
                "anyone who can reach \(endpoint.text) may drain backends; remove 'commands: all', or set token_file"
            )
        }
    }
}
