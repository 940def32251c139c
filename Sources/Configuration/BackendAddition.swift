/// What an operator decided about whether a pool has a backend, by `apus backend add` or `remove`.
///
/// It holds on every node of the cluster, whatever the node's file, a name or a list of backends says.
package struct BackendAddition: Sendable, Hashable {
    package enum Change: Sendable, Hashable {
        /// The pool has the backend, with this weight, 0 to 256, and otherwise as an entry of the configuration that is nothing
        /// but an address. Where an entry of the pool's own has the address, that one holds.
        case added(weight: Int)
        /// The pool does not have the backend, wherever it comes from.
        case removed
    }

    /// Where the backend listens, in its ``Endpoint/canonical`` form; a host name is looked up like that of a configured backend.
    package var address: Endpoint
    package var change: Change

    /// States a decision about an address in any form.
    package init(address: Endpoint, change: Change) {
        self.address = address.canonical
        self.change = change
    }
}

extension Pool.Backend {
    /// Whether it listens at an address, which is in its ``Endpoint/canonical`` form: at its own, or at one that its host name
    /// has now.
    package func isAt(_ address: Endpoint) -> Bool {
        self.address.canonical == address || resolved.contains(address)
    }
}
