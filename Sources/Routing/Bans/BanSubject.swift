package import Base
package import HTTPWire
package import Sharing
package import Statistics

/// Whom a ban is for.
package enum BanSubject: Sendable, Hashable {
    case network(IPNetwork)
    /// The hash of a rule's `key` and of its value, which may be a secret.
    case key(UInt64)

    /// Kinds of keys: one client by its address, another network by its prefix, or the value of a key.
    static let (clientKind, keyKind): (UInt8, UInt8) = (254, 255)
    private static let keyPrefix = "key-"

    /// The client at an address: that address, or its network of IPv6.
    package init(client address: IPAddress) { self = .network(IPNetwork(address, prefix: address.isIPv4 ? 32 : 64)) }

    /// Reads what ``text`` is; an address alone stands for its client.
    package init?(_ text: String) {
        if text.hasPrefix(Self.keyPrefix), let hash = UInt64(text.dropFirst(Self.keyPrefix.count), radix: 16) {
            self = .key(hash)
        } else if let address = IPAddress(text) {
            self.init(client: address)
        } else if let network = IPNetwork(text) {
            self = .network(network)
        } else {
            return nil
        }
    }

    package init(_ key: SharedKey) {
        let address = IPAddress(high: key.high, low: key.low)
        switch key.kind {
        case Self.keyKind: self = .key(key.low)
        case Self.clientKind: self.init(client: address)
        default: self = .network(IPNetwork(address, prefix: Int(key.kind) - (address.isIPv4 ? 96 : 0)))
        }
    }

    package var text: String {
        switch self {
        case .network(let network): network.text + (network.prefix == 128 && !network.address.isIPv4 ? "/128" : "")
        case .key(let hash): Self.keyPrefix + String(hash, radix: 16)
        }
    }

    package var key: SharedKey {
        switch self {
        case .key(let hash): return SharedKey(high: 0, low: hash, kind: Self.keyKind)
        case .network(let network):
            let kind = self == Self(client: network.address) ? Self.clientKind : UInt8(network.prefix)
            return SharedKey(high: network.address.high, low: network.address.low, kind: kind)
        }
    }
}

/// What people are told of a ban; the content of its entry.
package struct BanFacts: Packable, Sendable, Equatable {
    /// The number of a rule's ban among those that followed one another, from 1; 0 for an operator's.
    package var level = 0
    package var reason = ""
    /// The node that has made it.
    package var origin = ""

    package init() {}

    package init(level: Int, reason: String, origin: String) {
        (self.level, self.reason, self.origin) = (level, reason, origin)
    }

    package init(_ entry: SharedEntry) { self = Packer.value(Self.self, in: entry.content) ?? Self() }

    package mutating func pack(_ packer: inout Packer) {
        packer.number(&level)
        packer.text(&reason)
        packer.text(&origin)
    }
}
