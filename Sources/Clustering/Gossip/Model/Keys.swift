/// Identifies a backend in gossip packets: a 64-bit hash of the pool and backend names.
///
/// Every node derives the same key, so no ID table has to be replicated, and nodes whose configurations temporarily
/// differ never confuse backends. The collision probability among 10,000 backends is 3 in 10^12.
package struct BackendKey: Hashable, Sendable, Comparable {
    package var rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    package static func < (one: BackendKey, other: BackendKey) -> Bool { one.rawValue < other.rawValue }
}

/// Identifies a pool in packets: 64 bits of a hash of its name.
package struct PoolKey: Hashable, Sendable, Comparable {
    package var rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }

    package static func < (one: PoolKey, other: PoolKey) -> Bool { one.rawValue < other.rawValue }
}

/// Identifies a client of a connection limit in gossip packets: a hash of the listener or route and the client's key.
package struct ConnectionLimitClientID: Hashable, Sendable {
    package var rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }
}

/// Identifies a rate limit bucket in gossip packets: a hash of the listener or route, its limit and the bucket's key.
package struct RateLimitBucketID: Hashable, Sendable {
    package var rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }
}
