/// A pool membership override, made with `apus backend add` or `remove`.
///
/// It applies on every node and takes precedence over the configuration file, DNS and backend lists.
package struct BackendAddition: Sendable, Hashable {
    package enum Change: Sendable, Hashable {
        /// Adds the backend with this weight (0 to 256) and default settings.
        ///
        /// An existing entry with the same address takes precedence.
        case added(weight: Int)
        /// Removes the backend, whatever its source.
        case removed
    }

    /// The ``Endpoint/canonical`` address; a host name is resolved like that of a configured backend.
    package var address: Endpoint
    package var change: Change

    /// Creates an override, canonicalizing the address.
    package init(address: Endpoint, change: Change) {
        self.address = address.canonical
        self.change = change
    }
}

extension Pool.Backend {
    /// Whether the configured or a currently resolved address equals this ``Endpoint/canonical`` address.
    package func hasAddress(_ address: Endpoint) -> Bool {
        self.address.canonical == address || resolved.contains(address)
    }
}
