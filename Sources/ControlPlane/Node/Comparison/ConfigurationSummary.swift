import ApusConfiguration
import Base
import Cryptography

/// The form in which a node's configuration is compared with those of other members.
///
/// The digest and the hashes must never appear in a report, where they would allow guessing confidential text.
struct ConfigurationSummary: BinaryPackable, Sendable {
    /// The `max_connections` of a backend that hosts may share.
    struct Limit: BinaryPackable, Sendable {
        var pool: String = ""
        var address: String = ""
        var maxConnections: Int?

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&self.pool)
            packer.packString(&self.address)
            packer.packInteger(&self.maxConnections)
        }
    }

    /// The hash of all entries, which the node gossips; it does not depend on secrets.
    var digest: UInt64 = 0
    /// The settings, with a hash in place of each confidential value.
    var entries: [ComparableSettings.Entry] = []
    var limits: [Limit] = []
    /// The SHA-256 of each value with a secret, by the entry's position; only ``SecretHashes`` leave the node.
    private(set) var unkeyedSecretHashes: [Int: [UInt8]] = [:]
    /// Whether the digest omits a value that other members may have set differently.
    private(set) var hasSecrets: Bool = false

    mutating func pack(_ packer: inout BinaryPacker) {
        packer.packInteger(&self.digest)
        packer.packList(&self.entries)
        packer.packList(&self.limits)
    }
}

extension ConfigurationSummary {
    /// Summarizes the node's own files and its rollout, without dynamic sources and discovered backends.
    init(_ configuration: Configuration) {
        self.init()
        self.entries = configuration.comparableSettings.entries
        for index in self.entries.indices where self.entries[index].isConfidential {
            // Without a cluster key, anybody on the network could read a hash.
            self.entries[index].value =
                configuration.canSendSecretsToMembers ? "\(Self.hash(Array(self.entries[index].value.utf8)))" : ""
        }
        self.unkeyedSecretHashes = configuration.comparableSettings.secretValues.mapValues {
            SHA256.hash(Array($0.utf8))
        }
        let omitsConfidentialText: Bool =
            !configuration.canSendSecretsToMembers && self.entries.contains(where: \.isConfidential)
        self.hasSecrets = omitsConfidentialText || !self.unkeyedSecretHashes.isEmpty
        self.digest = Self.hash(BinaryPacker.encode(self))
        self.limits = configuration.staticPools.flatMap { pool in
            pool.backends.filter { !$0.address.isLocalOnly }.map {
                Limit(pool: pool.name, address: $0.address.canonical.text, maxConnections: $0.maxConnections)
            }
        }
    }

    private static func hash(_ bytes: [UInt8]) -> UInt64 {
        SHA256.hash(bytes).prefix(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
}
