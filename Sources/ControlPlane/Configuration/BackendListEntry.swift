package import Base

/// A backend from an external list, such as a file or URL.
///
/// Unset values are inherited from the `backends` entry that references the list.
package struct BackendListEntry: Sendable, Equatable {
    /// The backend's name; defaults to its address as written.
    package var name: String
    package var address: Endpoint
    package var weight: Int?
    package var maxConnections: Int?
    package var zone: String?
    package var backupLevel: Int?
    package var addressSelection: Pool.AddressSelection?
    package var checkTarget: HealthCheck.Target?

    package init(name: String, address: Endpoint) {
        self.name = name
        self.address = address
    }

    /// Returns the complete backend, taking unset values from `template`.
    package func makeBackend(_ template: Pool.Backend) -> Pool.Backend {
        Pool.Backend(
            name: name,
            address: address,
            weight: weight ?? template.weight,
            maxConnections: maxConnections ?? template.maxConnections,
            zone: zone ?? template.zone,
            backupLevel: backupLevel ?? template.backupLevel,
            addressSelection: addressSelection ?? template.addressSelection,
            checkTarget: checkTarget ?? template.checkTarget
        )
    }
}

extension Pool.Backend {
    /// The highest failover tier that a backend's `backup` setting may specify.
    package static let maxBackupLevel = 16
    package static let maxWeight: Int = 256

    /// The default settings for backends from an external list; the name and address are placeholders.
    package static let externalListDefaults = Self(name: "", address: .unix(""), weight: 1, maxConnections: nil)
}
