package import ApusConfiguration
package import Base
import Glibc
import Synchronization

/// An asynchronous resolver that behaves like the system resolver, but also returns TTLs and runs many lookups
/// concurrently.
///
/// It tries `/etc/hosts`, then DNS. If DNS has no address, it falls back to the system resolver, which may know the
/// name from mDNS, systemd-machined or a directory service.
package final class Resolver: NameResolver {
    /// How long to wait for getaddrinfo(3).
    ///
    /// After a timeout, the call continues in the background and the next lookup uses its result.
    private static let systemResolverTimeout = Duration.seconds(2)
    /// The TTL assumed for results without one, such as those of the system resolver.
    private static let defaultTTL = Duration.seconds(5)
    /// Responses with at least this many records are requested again over TCP.
    ///
    /// Consul omits further records over UDP without setting the TC bit.
    private static let minRecordsForTCPRetry = 3

    private let dnsClient = DNSClient()
    private let systemResolver: SystemResolver
    private let hostsFile: WatchedFile<HostsFile>
    private let resolvConf: WatchedFile<NameServerSettings>
    private let settings: Mutex<Configuration.ResolverSettings>
    private let dualStackCache = DualStackAddressCache()
    private let tcpOnlyQueries = DNSQueriesRequiringTCP()
    private let truncatedResponses = TruncatedDNSResponseCache()

    /// Creates a resolver that takes any unspecified settings from `/etc/resolv.conf`.
    package convenience init(_ settings: Configuration.ResolverSettings) {
        self.init(settings, hostsFile: "/etc/hosts", resolvConf: "/etc/resolv.conf", systemResolver: SystemResolver())
    }

    /// Creates a resolver with custom hosts and resolv.conf paths.
    init(
        _ settings: Configuration.ResolverSettings,
        hostsFile: String,
        resolvConf: String,
        systemResolver: SystemResolver
    ) {
        self.settings = Mutex(settings)
        self.hostsFile = WatchedFile(hostsFile, parse: HostsFile.init)
        self.resolvConf = WatchedFile(resolvConf) { text in
            NameServerSettings(
                text,
                host: Self.localHostname,
                searchDomains: getenv("LOCALDOMAIN").map { String(cString: $0) },
                options: getenv("RES_OPTIONS").map { String(cString: $0) }
            )
        }
        self.systemResolver = systemResolver
    }

    deinit {
        dnsClient.stop()
    }

    /// Applies new DNS resolver settings to subsequent queries.
    package func apply(_ settings: Configuration.ResolverSettings) {
        self.settings.withLock { $0 = settings }
    }

    /// Resolves a hostname to its IP addresses, using the same sources as the system resolver.
    package func addresses(of name: String) async -> DiscoveryResult<ScopedIPAddress> {
        if let address = ScopedIPAddress(name) { return .found([address], lifetime: Self.defaultTTL) }
        // Use a zero TTL, because the hosts file may change at any time and is cheap to reread.
        if let known = hostsFile.value.addresses(of: name) { return .foundLocally(known.sorted(), lifetime: .zero) }
        let result = await trySearchDomains(name, recordDescription: "address", using: queryAddresses) {
            $0.addresses.sortedUnique
        }
        if case .found = result { return result }
        let known = await systemResolver.addresses(of: name, timeout: Self.systemResolverTimeout)
        return known.isEmpty ? result : .foundLocally(known.sorted(), lifetime: Self.defaultTTL)
    }

    /// Looks up the SRV records of a name, using DNS only.
    package func srvRecords(of name: String) async -> DiscoveryResult<SRVRecord> {
        await trySearchDomains(name, recordDescription: "SRV record with a host and a port") { name, settings in
            await self.query(name, .service, using: settings)
        } extractValues: {
            $0.srvRecords
        }
    }

    /// Finds the CNAME target of a fully qualified name, using DNS only.
    package func cnameTarget(of name: String) async -> String? {
        let result = await trySearchDomains("\(name).", recordDescription: "CNAME record") { name, settings in
            await self.query(name, .alias, using: settings)
        } extractValues: {
            [$0.cnameTarget].compactMap(\.self)
        }
        guard case .found(let names, _) = result else { return nil }
        // Validate the name, because it comes from an untrusted DNS response and is written to logs.
        return names.first.flatMap { NameSyntax.isDomain($0) ? $0 : nil }
    }
}

// MARK: Queries

extension Resolver {
    private static var localHostname: String {
        var name = [CChar](repeating: 0, count: 256)
        guard gethostname(&name, name.count - 1) == 0 else { return "" }
        return String(nulTerminated: name)
    }

    private var effectiveSettings: NameServerSettings {
        let own = settings.withLock { $0 }
        var effectiveSettings = resolvConf.value
        if !own.nameServers.isEmpty { effectiveSettings.servers = own.nameServers.map(\.text) }
        if let timeout = own.timeout { effectiveSettings.timeoutPerServer = timeout }
        return effectiveSettings
    }

    /// Tries each search domain candidate until one has records.
    private func trySearchDomains<Value: Sendable & Equatable>(
        _ name: String,
        recordDescription: String,
        using sendQuery: (String, NameServerSettings) async -> DNSReply,
        extractValues: (DNSRecords) -> [Value]
    ) async -> DiscoveryResult<Value> {
        let settings = effectiveSettings
        let servers = settings.servers.joined(separator: ", ")
        var lifetimes: [Duration] = []
        var failure: String?
        for candidate in settings.searchCandidates(for: name) {
            switch await sendQuery(candidate, settings) {
            case .records(let records):
                let found = extractValues(records)
                if !found.isEmpty { return .found(found, lifetime: records.ttl) }
                lifetimes.append(records.ttl)
            case .none(let lifetime): lifetimes.append(lifetime)
            // Stop on a timeout, because the remaining search domains would time out too.
            case .timeout: return .failed(reason: "no answer from \(servers)")
            case .failure, .truncated: failure = "\(servers) cannot be reached, or failed"
            }
        }
        if let failure { return .failed(reason: failure) }
        let lifetime = lifetimes.filter { $0 > .zero }.min() ?? Self.defaultTTL
        return .none(reason: "DNS has no \(recordDescription) for this name", lifetime: lifetime)
    }

    /// Sends the A and AAAA queries for a name concurrently.
    private func queryAddresses(_ name: String, using settings: NameServerSettings) async -> DNSReply {
        async let ipv4 = query(name, .ipv4, using: settings)
        async let ipv6 = query(name, .ipv6, using: settings)
        return dualStackCache.mergeAAndAAAAReplies(await ipv4, await ipv6, for: name)
    }

    private func query(_ name: String, _ type: DNSRecordType, using settings: NameServerSettings) async -> DNSReply {
        guard !settings.usesTCP else { return await dnsClient.query(name, type, using: settings) }
        let wasLong = tcpOnlyQueries.contains(name, type)
        if wasLong {
            let whole = await dnsClient.query(name, type, using: settings, forcesTCP: true)
            tcpOnlyQueries.record(name, type, isLargeResponse: Self.mayBeTruncatedOverUDP(whole))
            if whole.isUsableResponse { return whole }
        }
        let reply = await dnsClient.query(name, type, using: settings)
        if Self.mayBeTruncatedOverUDP(reply), !wasLong {
            let whole = await dnsClient.query(name, type, using: settings, forcesTCP: true)
            tcpOnlyQueries.record(name, type, isLargeResponse: Self.mayBeTruncatedOverUDP(whole))
            if whole.isUsableResponse {
                return truncatedResponses.addingCachedRecords(to: whole, name: name, type: type)
            }
        }
        // Fall back to the UDP response, because some networks block DNS over TCP.
        return truncatedResponses.addingCachedRecords(to: reply, name: name, type: type)
    }

    private static func mayBeTruncatedOverUDP(_ reply: DNSReply) -> Bool {
        reply == .truncated
            || reply.records.map { $0.isTruncated || $0.answerRecordCount >= minRecordsForTCPRetry } ?? false
    }
}

extension [ScopedIPAddress] {
    /// The addresses, sorted and deduplicated.
    fileprivate var sortedUnique: [ScopedIPAddress] {
        var last: ScopedIPAddress?
        return self.sorted().filter { address in
            defer { last = address }
            return address != last
        }
    }
}
