import Base

/// An operator's cluster-wide override for one backend.
///
/// For each subject the last writer wins, ordered by time and then node name. Weight and drain are separate overrides,
/// so changes made on both sides of a partition merge.
package struct BackendOverride: Sendable, Hashable {
    /// Whether an override changes an existing backend, or adds or removes one.
    ///
    /// The two kinds use separate gossip messages and files.
    package enum Kind: String, Sendable, CaseIterable {
        /// Changes the weight or drain state of an existing backend.
        case override = "overrides"
        /// Adds or removes a backend, regardless of the members' configurations.
        case addition = "additions"
    }

    package enum Property: UInt8, Sendable, CaseIterable {
        /// The backend's weight, 0 to 256.
        case weight = 0
        /// 1 if the backend is draining.
        case drain = 1
        /// Pool membership: the weight with which the backend was added, 0 to 256, or
        /// ``BackendOverride/removedFromPoolValue``.
        case presence = 2

        package var kind: Kind { self == .presence ? .addition : .override }
    }

    package struct Subject: Sendable, Hashable, Comparable {
        package var pool: String
        /// The backend's name or, for ``Property/presence``, its canonical address.
        package var backend: String
        package var property: Property

        package init(pool: String, backend: String, property: Property) {
            self.pool = pool
            self.backend = backend
            self.property = property
        }

        package static func < (one: Subject, other: Subject) -> Bool {
            (one.pool, one.backend, one.property.rawValue) < (other.pool, other.backend, other.property.rawValue)
        }
    }

    /// The ``Property/presence`` value of a backend that was removed from its pool.
    package static let removedFromPoolValue = UInt32.max
    private static let maxWeight: UInt32 = 256

    package var subject: Subject
    /// The overriding value.
    ///
    /// Nil clears an earlier override, so the configuration applies again.
    package var value: UInt32?
    package var time: HybridTime
    /// The name of the node that created the override.
    package var originNodeName: String
    /// The expiry time in milliseconds since 1970, or nil for none.
    package var expiry: UInt64?
    /// Empty until a node has found the backend, and for pools from Docker or Kubernetes.
    package var targets: [Target] = []

    package init(subject: Subject, value: UInt32?, time: HybridTime, originNodeName: String, expiry: UInt64? = nil) {
        self.subject = subject
        self.value = value
        self.time = time
        self.originNodeName = originNodeName
        self.expiry = expiry
    }

    package var kind: Kind { subject.property.kind }

    private static let yearMilliseconds: UInt64 = 365 * 24 * 3_600_000

    /// Returns an expiry time 100 years after `wallMilliseconds`, which marks a backend override as permanent.
    ///
    /// Gossip messages and the overrides file have no separate flag for that.
    package static func farFutureExpiry(from wallMilliseconds: UInt64) -> UInt64 {
        wallMilliseconds.saturatingAdd(100 * yearMilliseconds)
    }

    /// Whether the override persists when its backend is no longer listed for the pool.
    package var isPermanent: Bool {
        expiry.map { $0 > time.milliseconds.saturatingAdd(50 * Self.yearMilliseconds) } ?? false
    }

    /// Milliseconds until expiry, or nil if only an operator or the backend's removal ends the override.
    package func remainingMilliseconds(at wallMilliseconds: UInt64) -> UInt64? {
        isPermanent ? nil : expiry.map { $0 > wallMilliseconds ? $0 - wallMilliseconds : 0 }
    }

    /// Whether this override replaces `other`, which is for the same backend and property.
    package func supersedes(_ other: BackendOverride) -> Bool {
        time == other.time ? originNodeName > other.originNodeName : time > other.time
    }

    /// Whether the override was cleared or has expired.
    func isInactive(at wallMilliseconds: UInt64) -> Bool {
        value == nil || expiry.map { $0 <= wallMilliseconds } ?? false
    }

    /// A hash of the override that is the same on every node, used in the anti-entropy digest.
    var hash: UInt64 {
        var hash = HashMixer.combine(subject.hash, time.milliseconds)
        hash = HashMixer.combine(hash, UInt64(time.counter))
        return HashMixer.combine(hash, HashMixer.hash(originNodeName))
    }
}

extension BackendOverride {
    /// The override's property and value as encoded in messages and files.
    package struct WireValue: Sendable, Equatable {
        /// The code, 0 to 63, for what the override does: set the weight or drain state, or add or remove the backend.
        ///
        /// Each ``BackendOverride/Kind`` has its own numbering.
        package var opcode: UInt8
        /// The value, or nil to clear an earlier override.
        package var number: UInt32?

        package init(opcode: UInt8, number: UInt32?) {
            self.opcode = opcode
            self.number = number
        }
    }

    package var wireValue: WireValue {
        guard kind == .addition else { return WireValue(opcode: subject.property.rawValue, number: value) }
        return value == Self.removedFromPoolValue
            ? WireValue(opcode: 1, number: 1) : WireValue(opcode: 0, number: value)
    }

    /// Decodes an override from a message or file.
    ///
    /// Returns nil if only a newer release supports it.
    package init?(
        _ kind: Kind,
        _ wireValue: WireValue,
        pool: String,
        backend: String,
        time: HybridTime,
        originNodeName: String,
        expiry: UInt64?
    ) {
        var (property, value) = (Property.presence, wireValue.number)
        switch (kind, wireValue.opcode) {
        case (.override, let tag):
            guard let known = Property(rawValue: tag), known.kind == .override else { return nil }
            property = known
        case (.addition, 0): guard wireValue.number ?? 0 <= Self.maxWeight else { return nil }
        case (.addition, 1):
            guard wireValue.number == 1 else { return nil }
            value = Self.removedFromPoolValue
        case (.addition, _): return nil
        }
        let subject = Subject(pool: pool, backend: backend, property: property)
        self.init(subject: subject, value: value, time: time, originNodeName: originNodeName, expiry: expiry)
    }
}

extension BackendOverride.Subject {
    /// A hash of the pool, backend and property that is the same on every node.
    var hash: UInt64 {
        HashMixer.combine(HashMixer.combine(HashMixer.hash(pool), HashMixer.hash(backend)), UInt64(property.rawValue))
    }
}
