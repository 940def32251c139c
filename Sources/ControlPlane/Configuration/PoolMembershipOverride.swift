package import Base

/// A pool membership override, made with `apus backend add` or `remove`.
///
/// It applies on every node and takes precedence over the configuration file, DNS and backend lists.
package struct PoolMembershipOverride: Sendable, Hashable {
    package enum Change: Sendable, Hashable {
        /// Adds the backend with this weight (0 to 256) and default settings.
        ///
        /// An existing entry with the same address takes precedence.
        case added(weight: Int)
        /// Removes the backend from the pool, whether it comes from the configuration file, DNS or a backend list.
        case removed
    }

    /// The ``Endpoint/canonical`` address; a host name is resolved like that of a configured backend.
    package var address: Endpoint
    package var change: Change

    /// Creates a pool membership override for the canonical form of `address`.
    package init(address: Endpoint, change: Change) {
        self.address = address.canonical
        self.change = change
    }
}

extension Pool.Backend {
    /// Whether the backend is configured with, or currently resolves to, `address`, which must be in canonical form.
    package func hasAddress(_ address: Endpoint) -> Bool {
        self.address.canonical == address || resolvedAddresses.contains(address)
    }
}
