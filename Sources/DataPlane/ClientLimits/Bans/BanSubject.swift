package import Base
package import HTTPWire
package import SharedTables

/// The target of a ban: an IP network, or a client identified by a hashed request attribute such as a header.
package enum BanSubject: Sendable, Hashable {
    case network(IPNetwork)
    /// A client identified by the request attribute, such as a header, that a ban rule's `key` setting names.
    ///
    /// Only a hash of the attribute and its value is stored, since the value may be secret.
    case key(UInt64)

    /// The type tags in a ban's table key for a single client address and for a hashed request attribute.
    ///
    /// A ban of any other network uses its prefix length as the tag.
    static let (clientKind, keyKind): (UInt8, UInt8) = (254, 255)
    private static let hashedKeyPrefix = "key-"

    /// Creates the ban target for one client: a single address or an IPv6 /64.
    package init(client address: IPAddress) {
        self = .network(IPNetwork(address, prefixLength: address.clientPrefixLength))
    }

    /// Parses the format of ``text``.
    ///
    /// A bare address means a single client.
    package init?(_ text: String) {
        if text.hasPrefix(Self.hashedKeyPrefix),
            let hash = UInt64(text.dropFirst(Self.hashedKeyPrefix.count), radix: 16)
        {
            self = .key(hash)
        } else if let address = IPAddress(text) {
            self.init(client: address)
        } else if let network = IPNetwork(text) {
            self = .network(network)
        } else {
            return nil
        }
    }

    package init(_ key: SharedTableKey) {
        let address = IPAddress(high: key.high, low: key.low)
        switch key.kind {
        case Self.keyKind: self = .key(key.low)
        case Self.clientKind: self.init(client: address)
        default: self = .network(IPNetwork(address, prefixLength: Int(key.kind) - (address.isIPv4 ? 96 : 0)))
        }
    }

    package var text: String {
        switch self {
        case .network(let network):
            network.text + (network.prefixLength == 128 && !network.address.isIPv4 ? "/128" : "")
        case .key(let hash): Self.hashedKeyPrefix + String(hash, radix: 16)
        }
    }

    package var key: SharedTableKey {
        switch self {
        case .key(let hash): return SharedTableKey(high: 0, low: hash, kind: Self.keyKind)
        case .network(let network):
            let kind = self == Self(client: network.address) ? Self.clientKind : UInt8(network.prefixLength)
            return SharedTableKey(high: network.address.high, low: network.address.low, kind: kind)
        }
    }
}

/// The details of a ban that operators see, stored in the ban's shared table entry.
package struct BanInfo: BinaryPackable, Sendable, Equatable {
    /// The number of consecutive automatic bans of this client, including this one; 0 for a manual ban.
    package var escalationLevel = 0
    package var reason = ""
    /// The node that created the ban.
    package var createdByNode = ""
    /// The ban's duration in milliseconds; 0 for an unban, or for a ban that was stored without it.
    package var durationMilliseconds: UInt64 = 0

    package init() {}

    package init(escalationLevel: Int, reason: String, createdByNode: String, durationMilliseconds: UInt64) {
        (self.escalationLevel, self.reason, self.createdByNode, self.durationMilliseconds) = (
            escalationLevel, reason, createdByNode, durationMilliseconds
        )
    }

    package init(_ entry: SharedTableEntry) { self = BinaryPacker.decode(Self.self, in: entry.content) ?? Self() }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&escalationLevel)
        packer.packString(&reason)
        packer.packString(&createdByNode)
        packer.packInteger(&durationMilliseconds)
    }
}

extension SharedTableValue {
    /// The entry to enforce for a client or network: its longest active ban, or else its manual rate limit.
    func activeBan(now: UInt64) -> SharedTableEntry? {
        var found = self.latest.isActiveBan(now: now) ? self.latest : nil
        for entry in self.earlierEntries where entry.isActiveBan(now: now) {
            // Prefer a full ban to a rate limit (an entry with a nonzero `inlineValue`), and among full bans the one that ends last.
            if let found, entry.inlineValue != 0 || found.inlineValue == 0 && found.validUntil >= entry.validUntil {
                continue
            }
            found = entry
        }
        return found
    }
}

extension SharedTableEntry {
    fileprivate func isActiveBan(now: UInt64) -> Bool {
        // A table file may hold an unban as a ban without a duration that ends at its write time. Exclude those, since
        // they would look active on a node whose clock is behind.
        self.validUntil > now && (self.validUntil != self.writtenAt || BanInfo(self).durationMilliseconds > 0)
    }
}
