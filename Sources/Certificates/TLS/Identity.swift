package import ApusConfiguration
import Base
import HTTPWire
import NIOSSL

/// A certificate with its chain and its key, read from its files.
package struct Identity: Sendable {
    /// Where it was read.
    package let files: CertificateFiles
    let chain: [NIOSSLCertificate]
    let key: NIOSSLPrivateKey
    /// Names that it is for, lower case; wildcards as they are written.
    ///
    /// An ordered certificate may have addresses, too.
    var names: [String]
    /// Until when, in seconds since 1970.
    package let notAfter: Int
    let keyKind: KeyKinds

    /// Reads the files; blocks.
    ///
    /// - Throws: ``TLSFault`` when a file is unusable or the key is another certificate's.
    init(_ files: CertificateFiles) throws(TLSFault) {
        self.files = files
        self.chain = try Self.chain(of: files.certificate)
        self.key = try Self.key(of: files.key)
        guard let leaf = self.chain.first else { throw Self.noCertificate(files.certificate) }
        self.names = leaf.hostNames
        (self.notAfter, self.keyKind) = (Int(leaf.notValidAfter), leaf.keyKind)
        try self.checkThatKeyBelongs()
    }

    /// A certificate that was not read from a file; nil when it cannot be used.
    ///
    /// `name`: Its name in reports.
    init?(name: String, chain: [UInt8], key: [UInt8]) { self.init(shownAs: "auto:\(name)", chain: chain, key: key) }

    /// Nil when it cannot be used.
    init?(_ supplied: SuppliedCertificate) {
        self.init(shownAs: supplied.name, chain: supplied.chain, key: supplied.key)
    }

    private init?(shownAs name: String, chain: [UInt8], key: [UInt8]) {
        guard let chain = try? NIOSSLCertificate.fromPEMBytes(chain), let leaf = chain.first,
            let key = try? NIOSSLPrivateKey(bytes: key, format: .pem)
        else { return nil }
        self.files = CertificateFiles(certificate: name, key: name)
        self.chain = chain
        self.key = key
        let addresses = leaf.addresses
        self.names = addresses.isEmpty ? leaf.hostNames : leaf.alternativeHostNames + addresses
        (self.notAfter, self.keyKind) = (Int(leaf.notValidAfter), leaf.keyKind)
        do { try self.checkThatKeyBelongs() } catch { return nil }
    }

    /// Certificates of a PEM file, one at least.
    static func chain(of path: String) throws(TLSFault) -> [NIOSSLCertificate] {
        let content = try FileContent(path: path)
        let chain = (try? NIOSSLCertificate.fromPEMBytes(content.bytes)) ?? []
        guard !chain.isEmpty else { throw self.noCertificate(path) }
        return chain
    }

    /// The private key of a PEM file.
    static func key(of path: String) throws(TLSFault) -> NIOSSLPrivateKey {
        let content = try FileContent(path: path)
        guard let key = try? NIOSSLPrivateKey(bytes: content.bytes, format: .pem) else {
            throw TLSFault(path, "holds no private key in PEM that can be read; write one without a passphrase")
        }
        return key
    }

    private static func noCertificate(_ path: String) -> TLSFault {
        TLSFault(path, "holds no certificate in PEM; it must have -----BEGIN CERTIFICATE----- and be whole")
    }

    /// Checks that the key belongs to the certificate; the library compares the two when it is to use them together.
    private func checkThatKeyBelongs() throws(TLSFault) {
        let fault = TLSFault(
            self.files.key,
            "is not the key of the certificate in \(self.files.certificate); give the key that it was made with"
        )
        let together = TLSConfiguration.makeServerConfiguration(
            certificateChain: self.chain.map { .certificate($0) },
            privateKey: .privateKey(self.key)
        )
        guard (try? NIOSSLContext(configuration: together)) != nil else { throw fault }
    }

    /// The certificates as the TLS library takes them.
    var sources: [NIOSSLCertificateSource] { self.chain.map { .certificate($0) } }

    /// Whether names, certificates and key are the same, whatever files they are in.
    func isSame(as other: Identity) -> Bool {
        self.names == other.names && self.chain == other.chain && self.key == other.key
    }

    /// The fault of a certificate that has expired or is not valid yet; nil within its validity.
    ///
    /// Times are in seconds since 1970.
    static func fault(_ path: String, from notBefore: Int, to notAfter: Int, at now: Int) -> TLSFault? {
        if now > notAfter { return TLSFault(path, "expired on \(CalendarDay.text(notAfter)); renew it") }
        if now < notBefore {
            return TLSFault(path, "is not valid before \(CalendarDay.text(notBefore)); wait, or set the clock")
        }
        return nil
    }
}

extension NIOSSLCertificate {
    fileprivate var keyKind: KeyKinds { KeyKinds(publicKey: (try? self.extractPublicKey().toSPKIBytes()) ?? []) }

    /// Subject alternative names that are DNS names, lower case: those alone say which host it is for (RFC 9525).
    var alternativeHostNames: [String] {
        self._subjectAlternativeNames().filter { $0.nameType == .dnsName }
            .map { String(decoding: $0.contents, as: UTF8.self).lowercased() }
    }

    var addresses: [String] {
        self._subjectAlternativeNames().filter { $0.nameType == .ipAddress }
            .compactMap { ScopedAddress(bytes: Array($0.contents))?.text }
    }

    /// Whether a time, in seconds since 1970, lies within its validity.
    package func isValid(at now: Int) -> Bool { Int(self.notValidBefore) <= now && now <= Int(self.notValidAfter) }

    /// DNS names of the certificate, lower case; its common name where it has none.
    var hostNames: [String] {
        let alternatives = self.alternativeHostNames
        if !alternatives.isEmpty { return alternatives }
        return self.subjectName.filter { $0.type == .commonName }.suffix(1).map { $0.value.lowercased() }
    }
}

extension SuppliedTrust {
    /// What backends are shown; nil for nothing.
    var identity: Identity? {
        get throws(TLSFault) {
            guard let certificate = self.certificate else { return nil }
            guard let identity = Identity(certificate) else {
                throw TLSFault(self.name, "needs a certificate in PEM, and the key that belongs to it; correct it")
            }
            return identity
        }
    }

    /// The certificates of its authorities; nil where it has none.
    var anchors: [NIOSSLCertificate]? {
        get throws(TLSFault) {
            guard let text = self.authorities else { return nil }
            guard let all = try? NIOSSLCertificate.fromPEMBytes(text), !all.isEmpty else {
                throw TLSFault(self.name, "has no certificate of an authority in PEM; correct it")
            }
            return all
        }
    }
}
