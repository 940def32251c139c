package import ApusConfiguration
import Cryptography
package import NIOConcurrencyHelpers
import NIOCore
package import NIOSSL

/// The TLS settings of a listener: what new connections use, replaced whole when files change.
package final class ListenerTLS: Sendable, ExpiringFiles {
    package let configured: Listener.TLS
    package let watch: NIOLockedValueBox<FileWatch>
    private let present: NIOLockedValueBox<Snapshot>
    /// The ordered certificates, and the proofs that authorities look for.
    package let issued: IssuedCertificates
    private let told: NIOLockedValueBox<ToldReasons>

    /// What was read from one version of the files.
    package struct Snapshot: Sendable {
        let identities: [Identity]
        /// What each supplied certificate was read as, by name: a change of one among thousands reads that one.
        var supplied: [String: (source: SuppliedCertificate, identity: Identity)] = [:]
        let authorities: [NIOSSLCertificate]
        /// The same where the TLS library cannot verify clients by them; else nil.
        let anchors: TrustAnchors?
        /// The same for clients of HTTP/3, whom it never sees; nil where there are none, or no certificate is asked for.
        let quicAnchors: TrustAnchors?
        /// Which certificates these have revoked; nil where that is not asked.
        var revocations: RevocationLists?
        package let context: NIOSSLContext
        /// The names of all certificates where clients that ask for others are refused; else nil.
        let known: ServerNames?
        /// Chooses among the certificates by the client's ClientHello; nil where there is only one.
        package let choice: CertificateChoice?
        /// By index, the TLS contexts for certificates to which others are preferred; see ``CertificateChoice/alternatives``.
        package let others: [Int: NIOSSLContext]
        /// How often ordered certificates had changed; see ``IssuedCertificates/changes``.
        var changes: Int

        /// Whether a client that asks for a name, or for none, is refused since no certificate is for that.
        package func refuses(_ name: String?) -> Bool {
            guard let known = self.known else { return false }
            return name.map { known.index(for: $0) == nil } ?? !known.hasAddress
        }

        /// The chain and the key of the certificate at an index, in DER.
        package func encodedIdentity(at place: Int) -> (chain: [[UInt8]], key: [UInt8]) {
            (
                self.identities[place].chain.compactMap { try? $0.toDERBytes() },
                (try? self.identities[place].key.derBytes) ?? []
            )
        }

        package func handler(_ context: NIOSSLContext) -> NIOSSLServerHandler {
            guard let anchors = self.anchors else { return NIOSSLServerHandler(context: context) }
            return NIOSSLServerHandler(context: context) { chain, promise in
                promise.succeed(anchors.verify(chain, for: .client) ? .certificateVerified : .failed)
            }
        }
    }

    /// Reads the files; blocks.
    ///
    /// `issued`: The ordered certificates. `previous`: The listener's settings before a reload: where none of them changed,
    /// sessions of clients stay valid.
    ///
    /// - Throws: ``TLSFault`` for a file that cannot be used.
    package init(
        _ configured: Listener.TLS,
        issued: IssuedCertificates = IssuedCertificates(),
        previous: ListenerTLS? = nil
    ) throws {
        self.configured = configured
        self.issued = issued
        self.watch = NIOLockedValueBox(FileWatch(configured.files))
        // A reload tells what is wrong with the files by itself.
        self.told = previous?.told ?? NIOLockedValueBox(ToldReasons(interval: 3_600))
        let before = previous?.snapshot
        let isSame = previous?.configured == configured
        self.present = NIOLockedValueBox(try Self.load(configured, issued, previous: before, isReusable: isSame))
    }

    /// Whether other certificates have been ordered since it was loaded.
    package var isBehind: Bool {
        !self.configured.automatic.isEmpty && self.present.withLockedValue { $0.changes } != self.issued.changes
    }

    /// Ignores the present change of ordered certificates, and goes on with those in use.
    package func passOver() {
        let changes = self.issued.changes
        self.present.withLockedValue { $0.changes = changes }
    }

    /// The settings for new connections; its contexts keep their sessions, so that clients may resume.
    package var snapshot: Snapshot { self.present.withLockedValue { $0 } }

    /// Which authorities' certificates clients have to show; nil where none is asked for.
    package var clientTrust: ClientTrust? {
        self.configured.clientCertificates.map { clients in
            let present = self.present.withLockedValue { $0 }
            return ClientTrust(
                authorities: present.authorities,
                revoked: present.revocations?.digest ?? [],
                areRequired: clients.areRequired,
                depth: clients.depth
            )
        }
    }

    /// Whether a client's certificate, whose signatures the TLS library has verified, is good at a time in seconds since 1970.
    ///
    /// The library does not look at the time of one that a session resumes with, and never at lists of revoked ones.
    package func accepts(_ certificate: NIOSSLCertificate, at now: Int) -> Bool {
        guard certificate.isValid(at: now) else { return false }
        guard let revocations = self.present.withLockedValue({ $0.revocations }) else { return true }
        return revocations.permit((try? certificate.toDERBytes()) ?? [], now: now)
    }

    /// The first certificate of a chain in DER that a client of HTTP/3 has shown; nil unless it is good at a time in seconds since 1970.
    package func verified(_ chain: [[UInt8]], at now: Int) -> NIOSSLCertificate? {
        guard self.snapshot.quicAnchors?.verify(chain, for: .client) == true,
            let leaf = chain.first.flatMap({ try? NIOSSLCertificate(bytes: $0, format: .der) })
        else { return nil }
        return self.accepts(leaf, at: now) ? leaf : nil
    }

    /// The subject of a client's certificate, and its value of `X-Forwarded-Client-Cert`.
    package func describe(client certificate: NIOSSLCertificate) -> (subject: String, field: [UInt8]) {
        let subject = SubjectText.text(der: (try? certificate.toDERBytes()) ?? [])
        let field = ClientCertificateField.value(of: certificate, own: self.onlyCertificate, subject: subject)
        return (subject, Array(field.utf8))
    }

    /// Why clients are turned away whatever their certificates are: each reason when it arises, and every hour after that.
    ///
    /// `now`: Seconds since 1970.
    package func untoldRefusals(at now: Int) -> [String] {
        guard let path = self.configured.clientCertificates?.revocations else { return [] }
        let reasons = self.present.withLockedValue { $0.revocations }?.refusals(at: now) ?? []
        return self.told.withLockedValue { $0.untold(reasons.map { "\(path): \($0)" }, at: now) }
    }

    /// Ordered certificates are not among them, since these are renewed without anybody's help.
    package func expiryNotices(at now: Int) -> [String] {
        let present = self.present.withLockedValue { $0 }
        var notices = present.identities.prefix(self.configured.certificates.count)
            .flatMap { ExpiryNotice.texts($0.files.certificate, $0.chain, at: now) }
        guard let clients = self.configured.clientCertificates else { return notices }
        notices += ExpiryNotice.texts(clients.authorities, present.authorities, at: now)
        let lists = present.revocations?.authorities ?? []
        return notices + lists.compactMap { $0.notice(clients.revocations ?? "", at: now) }
    }

    /// Until when authorities' lists of revoked certificates are good, in seconds since 1970, by the authorities' names.
    package var listEnds: [String: Int] {
        let authorities = self.present.withLockedValue { $0.revocations }?.authorities ?? []
        let ends = authorities.compactMap { authority in authority.end.map { (authority.name, $0) } }
        // One without an end is good for ever.
        return Dictionary(ends.filter { $0.1 < .max }, uniquingKeysWith: min)
    }

    /// Certificates in use, in the configuration's order.
    package var identities: [Identity] { self.present.withLockedValue { $0.identities } }

    /// The certificate that every client is shown; nil where that depends on the name that it asks for.
    package var onlyCertificate: NIOSSLCertificate? {
        let identities = self.identities
        return identities.count == 1 ? identities[0].chain.first : nil
    }

    /// Reads the files again and uses them; throws and changes nothing when one is bad.
    ///
    /// Blocks.
    package func load() throws {
        let before = self.present.withLockedValue { $0 }
        let new = try Self.load(self.configured, self.issued, previous: before, isReusable: true)
        self.present.withLockedValue { $0 = new }
    }

    /// Names that certificates have to be ordered for: those that no file and no supplied certificate is for.
    package var automaticNames: [String] {
        Self.automaticNames(self.configured, beside: self.identities.prefix(self.configured.certificates.count))
    }

    private static func automaticNames(_ configured: Listener.TLS, beside files: ArraySlice<Identity>) -> [String] {
        let names = files.map(\.names) + configured.supplied.map(\.hosts)
        guard !names.isEmpty, !configured.automatic.isEmpty else { return configured.automatic }
        let covered = ServerNames(names)
        return configured.automatic.filter { together in
            CertificateJob.names(of: together).contains { name in
                // A name with a wildcard is compared as a whole, since it is no host.
                covered.index(for: name) == nil && !names.contains { $0.contains(name) }
            }
        }
    }

    /// `isReusable`: Whether `previous` was made by the same settings.
    private static func load(
        _ configured: Listener.TLS,
        _ issued: IssuedCertificates,
        previous: Snapshot?,
        isReusable: Bool
    ) throws -> Snapshot {
        let changes = issued.changes
        var identities: [Identity] = []
        for files in configured.certificates { identities.append(try Identity(files)) }
        identities += issued.identities(for: self.automaticNames(configured, beside: identities[...]))
        var supplied: [String: (source: SuppliedCertificate, identity: Identity)] = [:]
        var named: [Identity] = []
        for source in configured.supplied {
            let known = previous?.supplied[source.name]
            let isKnown = known?.source.chain == source.chain && known?.source.key == source.key
            guard var identity = isKnown ? known?.identity : Identity(source) else { continue }
            supplied[source.name] = (source, identity)
            if source.hosts.isEmpty {
                identities.insert(identity, at: configured.certificates.count)
            } else {
                identity.names = source.hosts
                named.append(identity)
            }
        }
        // The first one is shown for all other names. Objects outside of the file may bring the first name later.
        if identities.isEmpty { identities += [issued.nameless].compactMap(\.self) }
        identities += named
        let authorities = try configured.clientCertificates.map { try Identity.chain(of: $0.authorities) } ?? []
        let revocations = try configured.clientCertificates.flatMap { try RevocationLists($0, authorities) }
        if var previous, isReusable, previous.authorities == authorities, previous.identities.count == identities.count,
            zip(previous.identities, identities).allSatisfy({ $0.isSame(as: $1) })
        {
            previous.changes = changes
            previous.revocations = revocations
            return previous
        }
        let depth = configured.clientCertificates?.depth
        let known =
            configured.refusesUnknownNames ? identities.map { $0.names + ($0.chain.first?.addresses ?? []) } : nil
        let choice = identities.count > 1 ? CertificateChoice(identities, ciphers: configured.ciphers) : nil
        var others: [Int: NIOSSLContext] = [:]
        for place in choice?.alternatives ?? [] {
            others[place] = try self.context(configured, identities: [identities[place]], authorities: authorities)
        }
        return Snapshot(
            identities: identities,
            supplied: supplied,
            authorities: authorities,
            anchors: TrustAnchors(authorities, depth: depth),
            quicAnchors: configured.offersHTTP3 && !authorities.isEmpty
                ? TrustAnchors(authorities, isNeeded: true, depth: depth) : nil,
            revocations: revocations,
            context: try self.context(configured, identities: identities, authorities: authorities),
            known: known.map { ServerNames($0) },
            choice: choice,
            others: others,
            changes: changes
        )
    }

    private static func context(
        _ configured: Listener.TLS,
        identities: [Identity],
        authorities: [NIOSSLCertificate]
    ) throws -> NIOSSLContext {
        guard let first = identities.first else { throw TLSFault("", "a listener needs a certificate") }
        var tls = TLSConfiguration.makeServerConfiguration(
            certificateChain: first.sources,
            privateKey: .privateKey(first.key)
        )
        tls.minimumTLSVersion = configured.minimum.version
        tls.cipherSuites = configured.ciphers.joined(separator: ":")
        tls.curves = TLSSettings.curves
        // The preferred one first.
        let protocols = configured.offersHTTP2 ? ["h2", "http/1.1"] : ["http/1.1"]
        tls.applicationProtocols = configured.carriesStreams ? configured.protocols : protocols
        if let clients = configured.clientCertificates {
            tls.certificateVerification = clients.areRequired ? .noHostnameVerification : .optionalVerification
            tls.trustRoots = .certificates(authorities)
            tls.sendCANameList = true
        }
        if identities.count > 1 {
            let names = ServerNames(identities.map(\.names))
            let overrides = identities.map { identity in
                var override = NIOSSLContextConfigurationOverride()
                override.certificateChain = identity.sources
                override.privateKey = .privateKey(identity.key)
                return override
            }
            tls.sslContextCallback = { asked, promise in
                let index = names.place(for: asked.serverHostname)
                promise.succeed(index == 0 ? .noChanges : overrides[index])
            }
        }
        return try NIOSSLContext(configuration: tls)
    }
}

extension Listener.TLS {
    fileprivate var files: [String] {
        self.certificates.flatMap { [$0.certificate, $0.key] }
            + [self.clientCertificates?.authorities, self.clientCertificates?.revocations].compactMap(\.self)
    }
}

/// Settings that all TLS of the node has in common.
enum TLSSettings {
    /// Mozilla's intermediate settings, in their order.
    static let curves: [NIOTLSCurve] = [.x25519_MLKEM768, .x25519, .secp256r1, .secp384r1]
}

extension TLSMinimum {
    /// The same version as the TLS library names it.
    var version: TLSVersion {
        switch self {
        case .version12: .tlsv12
        case .version13: .tlsv13
        }
    }
}

extension TrustAnchors {
    /// Nil where the TLS library itself can verify by these authorities, unless they are needed anyway.
    convenience init?(_ authorities: [NIOSSLCertificate], isNeeded: Bool = false, depth: Int?) {
        self.init(authorities.compactMap { try? $0.toDERBytes() }, isNeeded: isNeeded, depth: depth)
    }

    /// Whether the first certificate of a chain is good now.
    func verify(_ chain: [NIOSSLCertificate], for purpose: Purpose) -> Bool {
        let certificates = chain.compactMap { try? $0.toDERBytes() }
        return certificates.count == chain.count && self.verify(certificates, for: purpose)
    }
}

/// Which certificates a listener's clients have to show.
package struct ClientTrust: Sendable, Equatable {
    let authorities: [NIOSSLCertificate]
    /// Tells apart which certificates they have revoked; empty where that is not asked.
    let revoked: [UInt8]
    let areRequired: Bool
    var depth: Int?
}
