package import ApusConfiguration
package import Base

/// Resolves hostnames and SRV records, through DNS or another source.
package protocol NameResolver: Sendable {
    /// Applies new DNS resolver settings, for example after a configuration reload.
    func apply(_ settings: Configuration.ResolverSettings)
    /// Resolves a host to distinct IPv4 and IPv6 addresses, in a stable order.
    func addresses(of name: String) async -> DiscoveryResult<ScopedIPAddress>
    /// Finds the SRV records of a name.
    func srvRecords(of name: String) async -> DiscoveryResult<SRVRecord>
    /// The CNAME target of a fully qualified name, or nil if there is none or the lookup fails.
    func cnameTarget(of name: String) async -> String?
}

extension NameResolver {
    /// Does nothing by default, for implementations without settings.
    package func apply(_ settings: Configuration.ResolverSettings) {}

    /// Returns nil by default, for resolvers that cannot look up CNAME records.
    package func cnameTarget(of name: String) async -> String? { nil }
}

/// The result of a service discovery lookup in DNS, a file or a URL.
package enum DiscoveryResult<Value: Sendable & Equatable>: Sendable, Equatable {
    /// The lookup returned at least one value; `lifetime` is the TTL.
    case found([Value], lifetime: Duration)
    /// The values come from a source that only this host has, such as its hosts file, so other members must not use them.
    case foundLocally([Value], lifetime: Duration)
    /// The name does not exist or has no such records.
    ///
    /// `lifetime` is the negative TTL.
    case none(reason: String, lifetime: Duration)
    /// The lookup failed: no server responded, or no response was usable.
    case failed(reason: String)
}

/// An SRV record (RFC 2782).
package struct SRVRecord: Sendable, Equatable {
    /// The target hostname, validated and without a trailing dot.
    package var target: String
    /// The port that the service listens on, 1 to 65535.
    package var port: Int
    /// The SRV priority (0 to 65535); lower values are preferred.
    package var priority: Int
    /// The SRV weight (0 to 65535): the relative share of traffic among records of the same priority.
    package var weight: Int
    /// The addresses of ``target`` from the SRV response; if empty, the target must be resolved separately.
    package var addresses: [ScopedIPAddress]

    package init(target: String, port: Int, priority: Int = 0, weight: Int = 0, addresses: [ScopedIPAddress] = []) {
        self.target = target
        self.port = port
        self.priority = priority
        self.weight = weight
        self.addresses = addresses
    }
}
