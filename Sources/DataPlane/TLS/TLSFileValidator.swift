package import ApusConfiguration
import Base
import Cryptography
import Glibc
import NIOSSL

/// Checks the files that a configuration names for TLS.
package enum TLSFileValidator {
    /// Validates a TLS file.
    ///
    /// - Parameters:
    ///   - file: The file and its purpose.
    ///   - now: Unix seconds.
    ///   - isStrict: Whether an expired or not yet valid certificate is an error, as in a configuration check; a
    ///     starting node only warns, since it has other certificates to serve.
    /// - Returns: The problems, each with its remedy.
    package static func problems(of file: ReferencedFile, now: Int, isStrict: Bool) -> [ReferencedFileDiagnostic] {
        do throws(TLSFileError) {
            switch file {
            case .certificate(let path):
                return try self.validityProblems(of: path, now: now, isStrict: isStrict)
                    + self.chainOrderProblems(of: path, isStrict: isStrict)
            case .caFile(let path):
                return try self.validityProblems(of: path, now: now, isStrict: false, isCAFile: true)
            case .crlFile(let path, let caPath):
                return try CRLStore.problems(ofCRLFile: path, caFile: caPath, now: now, isStrict: isStrict)
            case .suppliedCertificate(let supplied):
                return self.problems(of: supplied, now: now)
            case .suppliedTrust(let supplied):
                _ = try (supplied.identity, supplied.trustAnchors)
                return []
            case .clientPolicy(let policy):
                return try CRLStore.problems(of: policy, now: now)
            case .blocklist, .sharedKeys, .clusterKeys, .adminTokens, .accountKey, .backends, .errorPage, .users, .jwks,
                .passwordHash, .directory, .map, .flag:
                return []
            case .key(let path, let certificate):
                // If the certificate file is unreadable, do not compare the key with it. That error is reported when
                // the certificate file is checked.
                guard (try? TLSIdentity.readChain(of: certificate)) != nil else {
                    _ = try TLSIdentity.readPrivateKey(of: path)
                    return []
                }
                _ = try TLSIdentity(CertificateFiles(certificatePath: certificate, privateKeyPath: path))
                return FileChangeStamp(path: path)?.isWorldReadable == true
                    ? [
                        ReferencedFileDiagnostic(
                            "\(path): private key is world-readable; run chmod o-r on it",
                            isWarning: true
                        )
                    ]
                    : []
            }
        } catch {
            return [ReferencedFileDiagnostic(error.description)]
        }
    }

    /// Checks the validity period of each certificate in a file.
    private static func validityProblems(of path: String, now: Int, isStrict: Bool, isCAFile: Bool = false)
        throws(TLSFileError)
        -> [ReferencedFileDiagnostic]
    {
        let chain = try TLSIdentity.readChain(of: path)
        var problems: [ReferencedFileDiagnostic] = []
        func isRoot(_ certificate: NIOSSLCertificate) -> Bool { certificate.issuerName == certificate.subjectName }
        // Bundles of public CAs usually contain some expired roots, which the user cannot renew.
        let ignoresRoots: Bool = isCAFile && chain.contains { isRoot($0) && $0.isValid(at: now) }
        for (index, certificate) in chain.enumerated() where !ignoresRoots || !isRoot(certificate) {
            guard let text = certificate.validityError(forFile: path, at: now)?.message else { continue }
            problems.append(
                ReferencedFileDiagnostic("\(chain.name(of: index, in: path)): \(text)", isWarning: !isStrict)
            )
        }
        return problems
    }

    /// Checks that a chain starts with the leaf and that each certificate is followed by its issuer.
    private static func chainOrderProblems(of path: String, isStrict: Bool) throws(TLSFileError)
        -> [ReferencedFileDiagnostic]
    {
        let chain = try TLSIdentity.readChain(of: path)
        let issuers = chain.map(\.issuerName)
        // The leaf is the certificate that issued no other certificate in the file.
        let leaf = chain.firstIndex { one in
            !chain.contains { $0 != one && $0.issuerName == one.subjectName }
        }
        if let leaf, leaf != 0, issuers[leaf] != chain[leaf].subjectName {
            let text = "wrong chain order: certificate \(leaf + 1) (\(chain[leaf].displayName)) must be the first"
            return [
                ReferencedFileDiagnostic("\(path): \(text), followed by its intermediates", isWarning: !isStrict)
            ]
        }
        for index in chain.indices.dropFirst() where issuers[index - 1] != chain[index].subjectName {
            let text = "certificate \(index + 1) (\(chain[index].displayName)) did not issue the one before it"
            return [ReferencedFileDiagnostic("\(path): \(text); each must be followed by its issuer", isWarning: true)]
        }
        return []
    }

    /// Validates a TLS file at the current time.
    package static func problems(of file: ReferencedFile, isStrict: Bool) -> [ReferencedFileDiagnostic] {
        self.problems(of: file, now: Int(time(nil)), isStrict: isStrict)
    }
}

extension NIOSSLCertificate {
    /// Returns an error if the certificate is expired or not yet valid.
    fileprivate func validityError(forFile path: String, at now: Int) -> TLSFileError? {
        TLSIdentity.validityError(
            forFile: path,
            notBefore: Int(self.notValidBefore),
            notAfter: Int(self.notValidAfter),
            at: now
        )
    }
}

extension TLSFileValidator {
    private static func problems(of inMemoryCertificate: InMemoryCertificate, now: Int) -> [ReferencedFileDiagnostic] {
        guard let identity = TLSIdentity(inMemoryCertificate), let leaf = identity.chain.first else {
            return [ReferencedFileDiagnostic("is not used: it needs a PEM certificate and its matching key")]
        }
        if identity.hasWeakRSAKey {
            return [ReferencedFileDiagnostic("is not used: its RSA key is too short; use at least 2048 bits")]
        }
        let names = ServerNameIndex([identity.coveredNames])
        var texts = inMemoryCertificate.hosts.filter {
            !identity.coveredNames.contains($0) && names.index(for: $0) == nil
        }
        .map { "does not cover \($0), so browsers will reject it" }
        if !leaf.isValid(at: now) { texts.append("has expired or is not valid yet; renew it") }
        return texts.map { ReferencedFileDiagnostic($0, isWarning: true) }
    }
}
