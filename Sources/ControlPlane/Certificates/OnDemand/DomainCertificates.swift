import ApusConfiguration
import Base
import NIOConcurrencyHelpers
import NIOSSL
package import SharedTables
import TLS

/// A parsed on-demand certificate.
package final class DomainCertificate: Sendable {
    private let identity: TLSIdentity
    let contextOverride: NIOSSLContextConfigurationOverride
    /// The write time and expiry of the table entry that it was parsed from.
    fileprivate let version: (UInt64, UInt64)

    fileprivate init?(_ entry: SharedTableEntry) {
        guard let identity = DomainTable.certificate(in: entry).flatMap(TLSIdentity.init(issued:)) else { return nil }
        (self.identity, self.contextOverride) = (identity, identity.contextOverride)
        self.version = (entry.writtenAt, entry.validUntil)
    }

    /// The chain and the key in DER.
    package var encoded: (chain: [[UInt8]], key: [UInt8]) { self.identity.encoded }

    func covers(_ host: String) -> Bool { ServerNameIndex([self.identity.coveredNames]).index(for: host) != nil }
}

/// The on-demand certificates of a node, shared by the listeners of all event loops.
package final class DomainCertificates: Sendable {
    private static let maxParsedCount: Int = 4_096
    /// The approximate memory of a parsed certificate with its chain and key.
    private static let bytesPerParsed: Int = 16 << 10
    /// The approximate memory of a name's table entries and schedule.
    private static let bytesPerName: Int = 4 << 10

    let table: DomainTable = DomainTable(shared: .durable(seed: .random(in: 1 ... .max)))
    package let handshakes: HeldHandshakes = HeldHandshakes()
    /// The seconds by which the CA's clock is ahead of the local one.
    let clockOffset: NIOLockedValueBox<Int> = NIOLockedValueBox(0)
    private let cache: NIOLockedValueBox<GenerationalCache<String, DomainCertificate>> =
        NIOLockedValueBox(GenerationalCache(capacity: DomainCertificates.maxParsedCount))
    /// The number of names that fit the node's memory.
    let nameCapacity: NIOLockedValueBox<Int> = NIOLockedValueBox(.max)

    package var sharedTable: SharedTable { self.table.shared }

    fileprivate var parsedCapacity: Int { self.cache.withLockedValue { $0.capacity } }

    /// Sets the bytes of the stored names at which no new one is accepted, and those of the parsed certificates.
    package func setMemoryLimits(stored: Int, parsed: Int) {
        self.nameCapacity.withLockedValue { $0 = stored / Self.bytesPerName }
        self.cache.withLockedValue { $0.capacity = min(Self.maxParsedCount, parsed / Self.bytesPerParsed) }
    }

    /// Returns the entry of the certificate to serve, and whether it seems to have expired.
    ///
    /// A certificate is served until the CA's clock and the local one agree that it has expired.
    fileprivate func entry(of name: String) -> (entry: SharedTableEntry, seemsExpired: Bool)? {
        let now: UInt64 = WallClock.unixMilliseconds
        let time: Int = Int(now / 1_000) + self.clockOffset.withLockedValue { $0 }
        guard let entry = self.table.certificateEntry(of: name, at: time),
            entry.validUntil > self.table.shared.confirmedTime(now)
        else { return nil }
        return (entry, entry.validUntil <= DomainTable.milliseconds(time))
    }

    fileprivate func certificate(of name: String) -> DomainCertificate? {
        guard let entry = self.entry(of: name)?.entry else { return nil }
        if let cached = self.cache.withLockedValue({ $0.value(for: name) }),
            cached.version == (entry.writtenAt, entry.validUntil)
        {
            return cached
        }
        guard let certificate = DomainCertificate(entry) else { return nil }
        self.cache.withLockedValue { $0.insert(certificate, for: name) }
        return certificate
    }

    /// Drops the parsed certificates that were not used since the last call.
    func trimCache() {
        // The copy frees them outside the lock.
        let old: GenerationalCache<String, DomainCertificate> = self.cache.withLockedValue { cache in
            defer { cache.startGeneration() }
            return cache
        }
        withExtendedLifetime(old) {}
    }
}

/// Finds a listener's on-demand certificates, over which its other certificates take precedence.
package final class DomainLookup: Sendable {
    /// A name that needs an order.
    package struct Need {
        package let name: String
        /// Whether the handshake must wait, because there is no certificate to serve meanwhile.
        package let isBlocking: Bool
    }

    private let store: DomainCertificates
    /// The names of the listener's other certificates, except placeholders.
    ///
    /// A name that moves into `tls.auto` thus keeps its certificate until the configured one is issued.
    private let configured: ServerNameIndex

    init(_ store: DomainCertificates, besides identities: [TLSIdentity]) {
        self.store = store
        self.configured = ServerNameIndex(identities.filter { !$0.isPlaceholder }.map(\.coveredNames))
    }

    /// The number of parsed certificates that the node keeps.
    package var parsedCapacity: Int { self.store.parsedCapacity }

    /// The name is not validated, since the table has only valid ones.
    private func unconfiguredName(_ serverName: String) -> String? {
        self.configured.index(for: serverName) == nil ? DomainTable.canonical(serverName) : nil
    }

    package func certificate(for serverName: String) -> DomainCertificate? {
        self.unconfiguredName(serverName).flatMap(self.store.certificate)
    }

    func hasCertificate(for host: String) -> Bool { self.unconfiguredName(host).flatMap(self.store.entry) != nil }

    /// Returns the order that an SNI name needs, unless it is invalid or has a valid on-demand certificate.
    fileprivate func need(for serverName: String) -> Need? {
        guard let name = self.unconfiguredName(serverName) else { return nil }
        guard let found = self.store.entry(of: name) else {
            return DomainTable.normalize(serverName).map { Need(name: $0, isBlocking: true) }
        }
        return found.seemsExpired ? Need(name: name, isBlocking: false) : nil
    }

    fileprivate func isConfigured(_ name: String) -> Bool { self.configured.index(for: name) != nil }
}

extension ListenerTLS {
    /// Returns the on-demand order that a handshake with this SNI name needs, if any.
    package func orderNeeded(for serverName: String, in snapshot: Snapshot) -> DomainLookup.Need? {
        snapshot.domains?.need(for: serverName).flatMap { self.acceptsOnDemand($0.name) ? $0 : nil }
    }

    /// Whether the listener has `on_demand`, and neither a certificate, `tls.auto` nor a passthrough covers the name.
    func acceptsOnDemand(_ name: String) -> Bool {
        self.snapshot.domains?.isConfigured(name) == false && self.acmeNameIndex.index(for: name) == nil
            && self.settings.passthroughPoolIndicesBySNI[name] == nil
    }
}
