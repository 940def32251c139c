package import ApusConfiguration
import Base
package import HTTPWire
package import NIOSSL

/// A certificate with its chain and its key, read from its files.
package struct TLSIdentity: Sendable {
    /// The paths of the certificate and private key files.
    package let files: CertificateFiles
    package let chain: [NIOSSLCertificate]
    package let key: NIOSSLPrivateKey
    /// The lowercase names, including wildcards, that the certificate covers.
    ///
    /// An ACME certificate may also cover IP addresses.
    package var coveredNames: [String]
    /// The certificate's expiry time, in Unix seconds.
    package let notAfter: Int
    package let keyType: CertificateKeyTypes

    /// Reads the files; blocks.
    ///
    /// - Throws: ``TLSFileError`` when a file is unusable or the key is another certificate's.
    package init(_ files: CertificateFiles) throws(TLSFileError) {
        self.files = files
        self.chain = try Self.readChain(of: files.certificatePath)
        self.key = try Self.readPrivateKey(of: files.privateKeyPath)
        guard let leaf = self.chain.first else { throw .noCertificate(files.certificatePath) }
        self.coveredNames = leaf.hostNames
        (self.notAfter, self.keyType) = (Int(leaf.notValidAfter), leaf.keyType)
        try self.verifyKeyMatchesCertificate()
    }

    /// Loads an in-memory certificate, or returns nil if it is invalid.
    ///
    /// `name` identifies it in reports.
    package init?(name: String, chain: [UInt8], key: [UInt8]) {
        self.init(displayName: "auto:\(name)", chain: chain, key: key)
    }

    /// Loads an in-memory PEM certificate chain and key; nil if either is invalid.
    package init?(_ supplied: InMemoryCertificate) {
        self.init(displayName: supplied.name, chain: supplied.chainPEM, key: supplied.privateKeyPEM)
    }

    private init?(displayName name: String, chain: [UInt8], key: [UInt8]) {
        guard let chain = try? NIOSSLCertificate.all(inPEM: chain), let leaf = chain.first,
            let key = try? PEMText(key, file: name).privateKey()
        else { return nil }
        self.files = CertificateFiles(certificatePath: name, privateKeyPath: name)
        self.chain = chain
        self.key = key
        let alternativeIPAddresses = leaf.alternativeIPAddresses
        self.coveredNames =
            alternativeIPAddresses.isEmpty ? leaf.hostNames : leaf.alternativeHostNames + alternativeIPAddresses
        (self.notAfter, self.keyType) = (Int(leaf.notValidAfter), leaf.keyType)
        do { try self.verifyKeyMatchesCertificate() } catch { return nil }
    }

    /// Reads the certificates of a PEM file, which must contain at least one.
    package static func readChain(of path: String) throws(TLSFileError) -> [NIOSSLCertificate] {
        try NIOSSLCertificate.all(inPEM: TLSFileContents(path: path).bytes, file: path)
    }

    /// The private key of a PEM file.
    static func readPrivateKey(of path: String) throws(TLSFileError) -> NIOSSLPrivateKey {
        try PEMText(TLSFileContents(path: path).bytes, file: path).privateKey()
    }

    /// Verifies that the key matches the certificate by building a TLS context from both.
    private func verifyKeyMatchesCertificate() throws(TLSFileError) {
        let mismatch = TLSFileError(
            self.files.privateKeyPath,
            "does not match the certificate in \(self.files.certificatePath); use that certificate's private key"
        )
        let together = TLSConfiguration.makeServerConfiguration(
            certificateChain: self.chain.map { .certificate($0) },
            privateKey: .privateKey(self.key)
        )
        guard (try? NIOSSLContext(configuration: together)) != nil else { throw mismatch }
    }

    /// Whether the key is an RSA key well below 1,024 bits, which clients reject.
    var hasWeakRSAKey: Bool {
        // The DER SubjectPublicKeyInfo of a 1,024-bit RSA key has at least 160 bytes, so a shorter one means a smaller
        // key.
        self.keyType == .rsa && (try? self.chain.first?.extractPublicKey().toSPKIBytes().count) ?? 0 < 160
    }

    /// The chain in NIOSSL's format.
    package var certificateSources: [NIOSSLCertificateSource] { self.chain.map { .certificate($0) } }

    /// Whether both identities have the same host names, certificates and private key, ignoring file paths.
    package func hasSameContent(as other: TLSIdentity) -> Bool {
        self.coveredNames == other.coveredNames && self.chain == other.chain && self.key == other.key
    }

    /// Returns an error if a certificate is expired or not yet valid.
    ///
    /// Times are Unix seconds.
    static func validityError(forFile path: String, notBefore: Int, notAfter: Int, at now: Int) -> TLSFileError? {
        if now > notAfter {
            return TLSFileError(path, "expired on \(UTCDateFormat.format(unixSeconds: notAfter)); renew it")
        }
        if now < notBefore {
            return TLSFileError(
                path,
                "is not valid before \(UTCDateFormat.format(unixSeconds: notBefore)); check the system clock"
            )
        }
        return nil
    }
}

extension NIOSSLCertificate {
    fileprivate var keyType: CertificateKeyTypes {
        CertificateKeyTypes(publicKey: (try? self.extractPublicKey().toSPKIBytes()) ?? [])
    }

    /// The lowercase DNS subject alternative names, which alone identify the host (RFC 9525).
    var alternativeHostNames: [String] {
        self._subjectAlternativeNames().filter { $0.nameType == .dnsName }
            .map { String(decoding: $0.contents, as: UTF8.self).lowercased() }
            // Drop invalid names with a leading dot, which `ServerNameIndex` would treat as matching all subdomains.
            .filter { !$0.hasPrefix(".") }
    }

    /// Whether the subject alternative names cover one of these DNS names or URIs.
    ///
    /// With `expandsWildcards`, a leading `*` in `names` matches any one label.
    func hasAlternativeName(among names: [String], expandsWildcards: Bool) -> Bool {
        let hosts = ServerNameIndex([self.alternativeHostNames])
        return names.contains { name in
            if expandsWildcards, name.hasPrefix("*.") {
                return self.alternativeHostNames.contains { host in host.drop { $0 != "." } == name.dropFirst() }
            }
            guard name.contains(":") else { return hosts.index(for: name) != nil }
            return self._subjectAlternativeNames().contains {
                $0.nameType == .uri && $0.contents.elementsEqual(name.utf8)
            }
        }
    }

    package var alternativeIPAddresses: [String] {
        self._subjectAlternativeNames().filter { $0.nameType == .ipAddress }
            .compactMap { ScopedIPAddress(bytes: Array($0.contents))?.text }
    }

    /// Whether the certificate is valid at `now`, in Unix seconds.
    package func isValid(at now: Int) -> Bool { Int(self.notValidBefore) <= now && now <= Int(self.notValidAfter) }

    /// The certificate's DNS names in lowercase, or its common name if it has none.
    var hostNames: [String] {
        let alternatives = self.alternativeHostNames
        if !alternatives.isEmpty { return alternatives }
        return self.subjectName.filter { $0.type == .commonName }.suffix(1).map { $0.value.lowercased() }
    }
}

extension InMemoryCertificate {
    /// The names that the leaf certificate covers, or nil if the chain or key is unusable.
    package var coveredNames: [String]? { TLSIdentity(self)?.coveredNames }

    /// The last second before the leaf certificate becomes valid or expires, if any; times are Unix seconds.
    package func nextValidityChange(from now: Int) -> Int? {
        guard let chain = try? NIOSSLCertificate.all(inPEM: self.chainPEM), let leaf = chain.first else { return nil }
        let times: [Int] = [Int(leaf.notValidBefore) - 1, Int(leaf.notValidAfter)]
        return times.first { $0 >= now }
    }
}

extension InMemoryBackendTLSMaterial {
    /// The client certificate presented to backends, if any.
    var identity: TLSIdentity? {
        get throws(TLSFileError) {
            guard let certificate = self.clientCertificate else { return nil }
            guard let identity = TLSIdentity(certificate) else {
                throw TLSFileError(self.name, "needs a PEM certificate and its matching key; provide both")
            }
            return identity
        }
    }

    /// The trusted CA certificates, if any.
    var trustAnchors: [NIOSSLCertificate]? {
        get throws(TLSFileError) {
            guard let text = self.caCertificates else { return nil }
            return try NIOSSLCertificate.all(inPEM: text, file: self.name)
        }
    }
}
