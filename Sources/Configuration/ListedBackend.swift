/// A backend in a list that is kept elsewhere; what its entry leaves out is set where the pool names the list.
package struct ListedBackend: Sendable, Equatable {
    /// The address as written unless `name` says otherwise.
    package var name: String
    package var address: Endpoint
    package var weight: Int?
    package var maxConnections: Int?
    package var zone: String?
    package var backup: Int?
    package var addresses: Pool.AddressUse?

    /// A backend with nothing but a name and an address.
    package init(name: String, address: Endpoint) {
        self.name = name
        self.address = address
    }

    /// The complete backend, which takes what its entry leaves out from `template`.
    package func backend(_ template: Pool.Backend) -> Pool.Backend {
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
    /// The highest number that `backup` takes.
    package static let backupMax = 16

    /// The defaults of a list's backends; name and address mean nothing.
    package static let template = Self(name: "", address: .unix(""), weight: 1, maxConnections: nil)
}
