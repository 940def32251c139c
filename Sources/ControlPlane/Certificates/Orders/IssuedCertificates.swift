import ApusConfiguration
import Base
import Cryptography
import Glibc
import NIOConcurrencyHelpers
package import NIOSSL
import Synchronization
import TLS

/// The ACME certificates and challenge responses, shared by the listeners of all event loops.
package final class IssuedCertificates: Sendable {
    private struct State {
        var published = CertificateIssuanceStateMachine.ServedCertificateState()
        var generation = 0
        /// The loaded certificates, by the name they were ordered for.
        var identitiesByOrderedName: [String: TLSIdentity] = [:]
        /// Self-signed placeholders for missing certificates, by their names.
        var selfSignedPlaceholders: [[String]: TLSIdentity] = [:]
        /// The private key shared by all self-signed certificates.
        var selfSigningKey: P256SigningKey?
        /// The TLS-ALPN-01 challenge contexts by SNI name.
        var alpnChallengesByServerName: [String: (response: String, context: NIOSSLContext)] = [:]
    }

    /// The ALPN protocol of TLS-ALPN-01 validation (RFC 8737 section 3).
    package static let challengeALPNProtocol = "acme-tls/1"

    /// The validity of a self-signed placeholder certificate in seconds.
    ///
    /// It can be long, since no client trusts it.
    private static let placeholderLifetimeSeconds = 10 * 365 * 86_400
    /// The maximum number of domain names in a self-signed placeholder certificate.
    private static let maxPlaceholderNames = 100

    /// The name under which placeholders are loaded.
    fileprivate static let placeholderName: String = "pending"

    /// The on-demand certificates and their challenge responses.
    package let domains: DomainCertificates = DomainCertificates()
    private let state = NIOLockedValueBox(State())
    private let hasALPNChallenges = Atomic(false)

    package init() {}

    /// Replaces the certificates and challenge responses in use.
    ///
    /// - Returns: The names whose certificates failed to load.
    func replaceCertificates(with published: CertificateIssuanceStateMachine.ServedCertificateState) -> [String] {
        self.replaceALPNChallenges(published.keyAuthorizations)
        let (before, known) = self.state.withLockedValue { ($0.published.certificates, $0.identitiesByOrderedName) }
        guard published.certificates != before else {
            self.state.withLockedValue { $0.published = published }
            return []
        }
        var identitiesByOrderedName: [String: TLSIdentity] = [:]
        var failed: [String] = []
        for (name, certificate) in published.certificates {
            if before[name] == certificate, let same = known[name] {
                identitiesByOrderedName[name] = same
            } else if let identity = TLSIdentity(issued: certificate) {
                identitiesByOrderedName[name] = identity
            } else {
                identitiesByOrderedName[name] = known[name]
                failed.append(name)
            }
        }
        self.state.withLockedValue { state in
            state.published = published
            state.identitiesByOrderedName = identitiesByOrderedName
            state.generation += 1
        }
        return failed.sorted()
    }

    private func replaceALPNChallenges(_ keyAuthorizations: [String: String]) {
        let (known, key) = self.state.withLockedValue { ($0.alpnChallengesByServerName, $0.selfSigningKey) }
        let start = "\(ACMEOrderStateMachine.ChallengeType.tls.rawValue) "
        var (alpnChallengesByServerName, signingKey) = ([String: (response: String, context: NIOSSLContext)](), key)
        for (lookupKey, response) in keyAuthorizations where lookupKey.hasPrefix(start) {
            let name = String(lookupKey.dropFirst(start.count))
            let serverName = IPAddress(name)?.reverseDNSName ?? name
            if let same = known[serverName], same.response == response {
                alpnChallengesByServerName[serverName] = same
            } else {
                signingKey = signingKey ?? P256SigningKey.generate()
                alpnChallengesByServerName[serverName] = signingKey.flatMap {
                    Self.alpnChallengeContext(keyAuthorization: response, for: name, key: $0)
                }.map {
                    (response: response, context: $0)
                }
            }
        }
        self.state.withLockedValue { [alpnChallengesByServerName, signingKey] state in
            state.alpnChallengesByServerName = alpnChallengesByServerName
            state.selfSigningKey = state.selfSigningKey ?? signingKey
        }
        self.hasALPNChallenges.store(!alpnChallengesByServerName.isEmpty, ordering: .releasing)
    }

    /// Builds the TLS context for a TLS-ALPN-01 challenge; returns nil if BoringSSL fails.
    private static func alpnChallengeContext(keyAuthorization: String, for name: String, key: P256SigningKey)
        -> NIOSSLContext?
    {
        let now = Int(time(nil))
        let hash = SHA256.hash(Array(keyAuthorization.utf8))
        guard
            let pem = SelfSignedCertificate.makePEM(
                names: [.init(text: name)],
                key: key,
                validity: now - 86_400...now + 86_400,
                challengeDigest: hash
            ),
            let identity = TLSIdentity(name: "proof", chain: pem, key: key.pem)
        else { return nil }
        var tls = TLSConfiguration.makeServerConfiguration(
            certificateChain: identity.certificateSources,
            privateKey: .privateKey(identity.key)
        )
        tls.minimumTLSVersion = .tlsv12
        tls.applicationProtocols = [self.challengeALPNProtocol]
        return try? NIOSSLContext(configuration: tls)
    }

    /// Whether a TLS-ALPN-01 challenge may be pending.
    package var awaitsALPNChallenge: Bool {
        self.hasALPNChallenges.load(ordering: .acquiring) || self.domains.table.hasEntries
    }

    /// Returns the TLS context of the pending TLS-ALPN-01 challenge for an SNI name, if any.
    package func alpnChallengeContext(for name: String) -> NIOSSLContext? {
        if let context = self.state.withLockedValue({ $0.alpnChallengesByServerName[name]?.context }) { return context }
        let lookupKey: String = "\(ACMEOrderStateMachine.ChallengeType.tls.rawValue) \(name)"
        guard let response = self.domains.table.keyAuthorization(for: lookupKey), let key = P256SigningKey.generate()
        else { return nil }
        return Self.alpnChallengeContext(keyAuthorization: response, for: name, key: key)
    }

    /// Increases whenever the certificates change.
    var generation: Int { self.state.withLockedValue { $0.generation } }

    /// Returns the certificates for `names` in order, followed by a self-signed one for names without any.
    ///
    /// An element of `names` may list several space-separated domains that share a certificate. Until that certificate
    /// is issued, each domain keeps its previous one.
    func identities(for names: [String]) -> [TLSIdentity] {
        let known = self.state.withLockedValue { $0.identitiesByOrderedName }
        var identitiesByOrderedName = names.compactMap { known[$0] }
        var missing = names.filter { known[$0] == nil }.flatMap { ACMEJob.splitNames($0) }
        if !missing.isEmpty {
            let substitutes = known.filter { !names.contains($0.key) }.sorted { $0.key < $1.key }.map(\.value)
            for identity in identitiesByOrderedName + substitutes
            where missing.contains(where: identity.coveredNames.contains) {
                missing.removeAll(where: identity.coveredNames.contains)
                if !identitiesByOrderedName.contains(where: { $0.hasSameContent(as: identity) }) {
                    identitiesByOrderedName.append(identity)
                }
            }
        }
        missing = Array(missing.prefix(Self.maxPlaceholderNames))
        return identitiesByOrderedName
            + (missing.isEmpty ? [] : [self.selfSignedPlaceholder(for: missing)].compactMap(\.self))
    }

    /// A self-signed certificate for a listener without domain names, or nil if BoringSSL cannot create it.
    var defaultSelfSignedCertificate: TLSIdentity? { self.selfSignedPlaceholder(for: ["localhost"]) }

    private func selfSignedPlaceholder(for names: [String]) -> TLSIdentity? {
        self.state.withLockedValue { state in
            if let cached = state.selfSignedPlaceholders[names] { return cached }
            let now = Int(time(nil))
            guard let key = state.selfSigningKey ?? P256SigningKey.generate(),
                let pem = SelfSignedCertificate.makePEM(
                    names: names.map { .init(text: $0) },
                    key: key,
                    validity: now - 86_400...now + Self.placeholderLifetimeSeconds
                ),
                let identity = TLSIdentity(name: Self.placeholderName, chain: pem, key: key.pem)
            else { return nil }
            state.selfSigningKey = key
            // Bound the cache of self-signed placeholder certificates; only recent ones are reused.
            if state.selfSignedPlaceholders.count > 100 { state.selfSignedPlaceholders = [:] }
            state.selfSignedPlaceholders[names] = identity
            return identity
        }
    }

    /// Returns the response to an HTTP-01 challenge token, if any.
    ///
    /// With `requiresPendingOrder`, only tokens of this cluster's pending orders get a response.
    package func keyAuthorization(forToken token: String, requiresPendingOrder: Bool) -> String? {
        if let response = self.domains.table.keyAuthorization(for: token) { return response }
        return self.state.withLockedValue { state in
            if let response = state.published.keyAuthorizations[token] { return response }
            return requiresPendingOrder ? nil : state.published.thumbprint.map { "\(token).\($0)" }
        }
    }
}

extension TLSIdentity {
    /// Loads an ACME-issued certificate and its key, or returns nil if they are invalid.
    init?(issued certificate: IssuedCertificate) {
        self.init(name: certificate.name, chain: Array(certificate.chain.utf8), key: Array(certificate.key.utf8))
    }

    /// The space-separated names of the order; nil unless Apus has obtained the certificate itself.
    var orderedNames: String? {
        let (name, prefix): (String, String) = (self.files.certificatePath, "auto:")
        return name.hasPrefix(prefix) ? String(name.dropFirst(prefix.count)) : nil
    }

    /// Whether this is a self-signed certificate that stands in for a missing one.
    var isPlaceholder: Bool { self.orderedNames == IssuedCertificates.placeholderName }

    /// The chain and the key in DER.
    var encoded: (chain: [[UInt8]], key: [UInt8]) {
        (self.chain.compactMap { try? $0.toDERBytes() }, (try? self.key.derBytes) ?? [])
    }

    /// Makes a handshake present this certificate instead of its context's.
    var contextOverride: NIOSSLContextConfigurationOverride {
        var override: NIOSSLContextConfigurationOverride = NIOSSLContextConfigurationOverride()
        override.certificateChain = self.certificateSources
        override.privateKey = .privateKey(self.key)
        return override
    }
}
