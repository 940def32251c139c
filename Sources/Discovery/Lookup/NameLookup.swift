package import ApusConfiguration
package import Base

/// Resolves hostnames and SRV records, through DNS or another source.
package protocol NameLookup: Sendable {
    /// Applies new settings, as after a reload.
    func apply(_ settings: Configuration.ResolverSettings)
    /// Resolves a host to distinct IPv4 and IPv6 addresses, in a stable order.
    func addresses(of name: String) async -> DiscoveryResult<ScopedAddress>
    /// Finds the SRV records of a name.
    func services(of name: String) async -> DiscoveryResult<ServiceRecord>
    /// The CNAME target of a fully qualified name, or nil if there is none or the lookup fails.
    func cnameTarget(of name: String) async -> String?
}

extension NameLookup {
    /// Does nothing by default, for implementations without settings.
    package func apply(_ settings: Configuration.ResolverSettings) {}

    /// Returns nil by default.
    package func cnameTarget(of name: String) async -> String? { nil }
}

/// The result of a lookup.
package enum DiscoveryResult<Value: Sendable & Equatable>: Sendable, Equatable {
    /// At least one value, and the records' time to live.
    case found([Value], lifetime: Duration)
    /// The name does not exist or has no such records.
    ///
    /// `lifetime` is the negative TTL.
    case none(reason: String, lifetime: Duration)
    /// The lookup failed: no server responded, or no response was usable.
    case failed(reason: String)
}

/// An SRV record (RFC 2782).
package struct ServiceRecord: Sendable, Equatable {
    /// The target hostname, validated and without a trailing dot.
    package var target: String
    /// The port that the service listens on, 1 to 65535.
    package var port: Int
    /// The priority, 0 to 65535; the lowest comes first.
    package var priority: Int
    /// The share of work among records of the same priority, 0 to 65535.
    package var weight: Int
    /// The addresses of ``target``, if the answer contained them; otherwise the target has to be looked up.
    package var addresses: [ScopedAddress]

    package init(target: String, port: Int, priority: Int = 0, weight: Int = 0, addresses: [ScopedAddress] = []) {
        self.target = target
        self.port = port
        self.priority = priority
        self.weight = weight
        self.addresses = addresses
    }
}
