import ApusConfiguration
import Base

extension BackendListEntry {
    /// The configuration keys allowed in an entry of `backends`.
    static let configurationKeys: [String] = PoolKeys.backend.map(\.name)

    /// Reads an element of a list of backends: an address, or a mapping; nil without a usable address.
    static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping = field.value else {
            return field.endpoint(for: .connecting).map { Self(name: field.value.scalar ?? "", address: $0) }
        }
        return ConfigurationSection(field, PoolKeys.backend).flatMap(read)
    }

    static func read(_ section: ConfigurationSection) -> Self? {
        let name = section.readOptional("name", readName)
        var shared = Self(name: "", address: .unix(""))
        shared.readBackendOptions(section)
        guard
            let address = section.requiredField(
                "address",
                hintIfMissing: "where the backend listens, such as 10.0.1.10:8000"
            ),
            let endpoint = address.endpoint(for: .connecting)
        else { return nil }
        let isName = if case .host = endpoint { true } else { false }
        if !isName { section.field("addresses")?.reportError("applies only to host names; remove it") }
        if case .unix = endpoint {
            section.field("check_port")?.reportError(
                "does not apply to a Unix socket; remove it or use 'check_address'"
            )
        }
        shared.name = name ?? address.value.scalar ?? ""
        shared.address = endpoint
        return shared
    }

    /// Parses the backend settings that can also be set for a whole external list, such as `weight` and `zone`.
    mutating func readBackendOptions(_ section: ConfigurationSection) {
        weight = section.integer("weight")
        maxConnections = section.integer("max_connections")
        zone = section.readOptional("zone") { $0.parseName() }
        backupLevel = section.readOptional("backup") { Self.readBackupLevel($0, in: section.range(of: "backup")) }
        addressSelection = section.choice("addresses")
        checkTarget = section.integer("check_port").map(HealthCheck.Target.port)
        if let address = section.field("check_address")?.endpoint(for: .checking) {
            section.field("check_port")?.reportError("has no effect with 'check_address'; remove it")
            checkTarget = .address(address.canonical)
        }
    }

    private static func readName(_ field: ConfigurationValue) -> String? {
        guard let name = field.text(expecting: "a name") else { return nil }
        guard NameSyntax.isBackendName(name) else {
            field.reportExpected(NameSyntax.backendNameRuleDescription)
            return nil
        }
        return name
    }

    /// Parses `backup` as a backup level; `true` means level 1.
    private static func readBackupLevel(_ field: ConfigurationValue, in range: ClosedRange<Int>) -> Int? {
        if let truth = field.value.boolValue { return truth ? 1 : 0 }
        if let number = field.value.scalar.flatMap(QuantitySyntax.parseInteger), range.contains(number) {
            return number
        }
        field.reportExpected("true, false or \(range.lowerBound) to \(range.upperBound)")
        return nil
    }
}

extension Pool.Backend {
    var isUnixSocket: Bool { if case .unix = address { true } else { false } }
}
