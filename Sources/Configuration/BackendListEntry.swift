/// An entry of an external backend list; unset values come from the pool entry that references the list.
package struct BackendListEntry: Sendable, Equatable {
    /// The `name` key; defaults to the address as written.
    package var name: String
    package var address: Endpoint
    package var weight: Int?
    package var maxConnections: Int?
    package var zone: String?
    package var backup: Int?
    package var addresses: Pool.AddressSelection?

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
            backup: backup ?? template.backup,
            addresses: addresses ?? template.addresses
        )
    }
}

extension Pool.Backend {
    /// The maximum value of `backup`.
    package static let maxBackupLevel = 16

    /// Defaults for a list's backends; the name and address are placeholders.
    package static let template = Self(name: "", address: .unix(""), weight: 1, maxConnections: nil)
}
