package import HTTPWire
import TLS

/// Selects a listener's certificate for a client: the first that matches the SNI name and has a supported key type.
package final class CertificateSelector: Sendable {
    private let namesByCertificate: [[String]]
    private let keyTypesByCertificate: [CertificateKeyTypes]
    let serverNameIndex: ServerNameIndex
    /// A name index per key type; empty if all certificates have the same type.
    private let nameIndexByKeyType: [(kind: CertificateKeyTypes, names: ServerNameIndex)]
    /// The key types that the listener's TLS 1.2 cipher suites allow.
    private let tls12KeyTypes: CertificateKeyTypes

    /// Creates a selector for two or more certificates, or for a listener with on-demand certificates.
    ///
    /// `ciphers` are the listener's TLS 1.2 suites.
    convenience init(_ identities: [TLSIdentity], ciphers: [String]) {
        self.init(identities.map { ($0.coveredNames, $0.keyType) }, ciphers: ciphers)
    }

    /// Creates a selector from the certificates' names and key types.
    init(_ certificates: [(names: [String], kind: CertificateKeyTypes)], ciphers: [String]) {
        let (names, keyTypes) = (certificates.map(\.names), certificates.map(\.kind))
        self.namesByCertificate = names
        self.keyTypesByCertificate = keyTypes
        self.serverNameIndex = ServerNameIndex(names)
        let present = Set(keyTypes)
        self.nameIndexByKeyType =
            present.count < 2
            ? [] : present.map { kind in (kind, ServerNameIndex(zip(names, keyTypes).map { $1 == kind ? $0 : [] })) }
        self.tls12KeyTypes = ciphers.reduce(into: CertificateKeyTypes()) { keyTypes, suite in
            keyTypes.formUnion(suite.contains("ECDSA") ? [.ecdsa, .ed25519] : .rsa)
        }
    }

    /// The indices of certificates that share a name with an earlier one but have another key type, such as RSA versus
    /// ECDSA.
    var certificateIndicesWithOtherKeyType: [Int] {
        guard !self.nameIndexByKeyType.isEmpty else { return [] }
        return self.namesByCertificate.indices.filter { index in
            index > 0 && self.namesByCertificate[index].contains { self.serverNameIndex.index(for: $0) != index }
        }
    }

    /// Returns the index of the first certificate for an SNI name, ignoring key types.
    package func certificateIndex(forName name: String?) -> Int { self.serverNameIndex.indexOrDefault(for: name) }

    /// The index of the certificate for a client with this ClientHello.
    package func certificateIndex(for hello: ClientHello) -> Int {
        let first = self.certificateIndex(forName: hello.serverName)
        let known =
            hello.supportsTLS13 ? hello.supportedKeyTypes : hello.supportedKeyTypes.intersection(self.tls12KeyTypes)
        guard !self.nameIndexByKeyType.isEmpty, !known.contains(self.keyTypesByCertificate[first]) else { return first }
        // Without an SNI match, use the first certificate or one for the same host with a supported key type.
        let names = [hello.serverName, self.namesByCertificate[0].first].compactMap(\.self)
        guard let name = names.first(where: { self.serverNameIndex.index(for: $0) != nil }) else { return first }
        return self.nameIndexByKeyType.filter { known.contains($0.kind) }.compactMap { $0.names.index(for: name) }.min()
            ?? first
    }

    /// Whether any of the certificates covers `host`.
    func covers(_ host: String) -> Bool { self.serverNameIndex.index(for: host) != nil }

    /// Whether `host` is covered by another certificate but not by the one at `index`.
    package func isMisdirected(_ host: String, presentedIndex index: Int) -> Bool {
        guard let first = self.serverNameIndex.index(for: host), first != index else { return false }
        return ServerNameIndex([self.namesByCertificate[index]]).index(for: host) == nil
    }
}

/// The certificate that was selected for a connection by SNI.
package struct SNISelectedCertificate {
    let selector: CertificateSelector
    /// The index in the listener's certificates.
    let certificateIndex: Int
    private let domains: DomainLookup?
    /// The on-demand certificate that was presented instead of the one at ``certificateIndex``, if any.
    private let presented: DomainCertificate?
    /// The last host checked, cached because most connections request only one.
    private var lastHost: [UInt8] = []
    private var isLastHostMisdirected = false

    package init(
        _ selector: CertificateSelector,
        index: Int,
        domains: DomainLookup? = nil,
        presented: DomainCertificate? = nil
    ) {
        (self.selector, self.certificateIndex, self.domains, self.presented) = (selector, index, domains, presented)
    }

    /// Whether `host` is covered by another of the listener's certificates but not by this one.
    package mutating func isMisdirected(_ host: UnsafeRawBufferPointer) -> Bool {
        if !host.elementsEqual(self.lastHost) {
            self.lastHost = Array(host)
            self.isLastHostMisdirected = self.needsOtherCertificate(String(decoding: host, as: UTF8.self))
        }
        return self.isLastHostMisdirected
    }

    private func needsOtherCertificate(_ host: String) -> Bool {
        if let presented = self.presented {
            return !presented.covers(host)
                && (self.selector.covers(host) || self.domains?.hasCertificate(for: host) == true)
        }
        return self.selector.isMisdirected(host, presentedIndex: self.certificateIndex)
            || self.domains?.hasCertificate(for: host) == true
    }
}
