import Balancing
package import Gossip

/// The hashes that identify pools and backends in gossip packets.
package enum GossipIdentifiers {
    /// Returns the hash that identifies a pool in gossip.
    ///
    /// Names contain no NUL, so it cannot equal a backend's identifier.
    static func pool(_ name: String) -> PoolKey {
        PoolKey(rawValue: XXH64.hash(name))
    }

    package static func backend(_ name: String, of pool: String) -> BackendKey {
        BackendKey(rawValue: XXH64.hash(pool + "\0" + name))
    }
}
