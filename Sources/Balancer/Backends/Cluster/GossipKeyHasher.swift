import Balancing
package import Gossip

/// The hashes that identify pools and backends in gossip packets.
package enum GossipKeyHasher {
    /// Returns the hash that identifies a pool in gossip.
    ///
    /// It differs from the backend hashes, whose input joins two names with a NUL, a byte that no pool name contains.
    static func poolKey(_ name: String) -> PoolKey {
        PoolKey(rawValue: XXH64.hash(name))
    }

    package static func backendKey(_ name: String, inPool pool: String) -> BackendKey {
        BackendKey(rawValue: XXH64.hash(pool + "\0" + name))
    }
}
