/// Identifies a backend of a pool in packets: 64 bits of a hash of both names.
///
/// Every node makes the same key from the same names, so no table of numbers has to be replicated, and nodes whose
/// configurations differ for a while never mistake one backend for another. Among 10,000 backends two share a key with a
/// chance of 3 in 10^12.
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

/// Identifies a client of one limit in packets: a 64-bit hash of the limit's owner and the client key.
package struct ClientCountKey: Hashable, Sendable {
    package var rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }
}

/// Identifies a rate limit bucket in packets: a 64-bit hash of the limit's owner and the bucket's key.
package struct BucketKey: Hashable, Sendable {
    package var rawValue: UInt64

    package init(rawValue: UInt64) {
        self.rawValue = rawValue
    }
}
