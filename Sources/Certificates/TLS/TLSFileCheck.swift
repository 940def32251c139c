package import ApusConfiguration
import Base
import Cryptography
import Glibc
import NIOSSL

/// Checks the files that a configuration names for TLS.
package enum TLSFileCheck {
    /// What is wrong with a file; empty when it can be used.
    ///
    /// - Parameters:
    ///   - file: The file and its use.
    ///   - now: Seconds since 1970.
    ///   - isStrict: Whether a certificate that has expired or is not valid yet is an error. It is when a configuration is only
    ///     checked; it is not when a node starts, which has others to serve.
    /// - Returns: Each problem with its remedy.
    package static func problems(of file: ConfiguredFile, now: Int, isStrict: Bool) -> [FileProblem] {
        do throws(TLSFault) {
            switch file {
            case .certificate(let path):
                return try self.faults(of: path, now: now, isStrict: isStrict)
                    + self.orderFaults(of: path, isStrict: isStrict)
            case .authorities(let path):
                return try self.faults(of: path, now: now, isStrict: false)
            case .revocations(let path, let authorities):
                return try RevocationLists.problems(of: path, authorities: authorities, now: now, isStrict: isStrict)
            case .suppliedCertificate(let supplied):
                return self.problems(of: supplied, now: now)
            case .suppliedTrust(let supplied):
                _ = try (supplied.identity, supplied.anchors)
                return []
            case .addresses, .sharedKeys, .clusterKeys, .adminTokens, .accountKey, .backends, .page, .users, .tokenKeys,
                .passwordHash, .folder, .map:
                return []
            case .key(let path, let certificate):
                // The faults of the certificate itself are reported when its own file is checked.
                guard (try? Identity.chain(of: certificate)) != nil else {
                    _ = try Identity.key(of: path)
                    return []
                }
                _ = try Identity(CertificateFiles(certificate: certificate, key: path))
                return FileStamp(path: path)?.isReadableByAll == true
                    ? [FileProblem("\(path): everybody may read this private key; chmod o-r it", isWarning: true)]
                    : []
            }
        } catch {
            return [FileProblem(error.description)]
        }
    }

    /// What is wrong with the times of all certificates in a file, and with their order.
    private static func faults(of path: String, now: Int, isStrict: Bool) throws(TLSFault) -> [FileProblem] {
        let chain = try Identity.chain(of: path)
        var problems: [FileProblem] = []
        for (index, certificate) in chain.enumerated() {
            guard let text = certificate.ageFault(path, at: now)?.text else { continue }
            problems.append(FileProblem("\(chain.name(of: index, in: path)): \(text)", isWarning: !isStrict))
        }
        return problems
    }

    /// What is wrong with the order of a certificate and those that lead to its authority.
    private static func orderFaults(of path: String, isStrict: Bool) throws(TLSFault) -> [FileProblem] {
        let chain = try Identity.chain(of: path)
        let issuers = chain.map(\.issuerName)
        // The leaf is the one that has issued none of the others.
        let leaf = chain.firstIndex { one in
            !chain.contains { $0 != one && $0.issuerName == one.subjectName }
        }
        if let leaf, leaf != 0, issuers[leaf] != chain[leaf].subjectName {
            let text = "the certificates' order is wrong: number \(leaf + 1) (\(chain[leaf].title)) must be the first"
            return [
                FileProblem("\(path): \(text), and those that lead to its authority follow", isWarning: !isStrict)
            ]
        }
        for index in chain.indices.dropFirst() where issuers[index - 1] != chain[index].subjectName {
            let text = "certificate \(index + 1) (\(chain[index].title)) has not issued the one before it"
            return [FileProblem("\(path): \(text); each must be followed by its issuer's", isWarning: true)]
        }
        return []
    }

    /// The same for the present time.
    package static func problems(of file: ConfiguredFile, isStrict: Bool) -> [FileProblem] {
        self.problems(of: file, now: Int(time(nil)), isStrict: isStrict)
    }
}

extension NIOSSLCertificate {
    /// What is wrong with the time at which it is used; nil within its validity.
    fileprivate func ageFault(_ path: String, at now: Int) -> TLSFault? {
        Identity.fault(path, from: Int(self.notValidBefore), to: Int(self.notValidAfter), at: now)
    }
}

extension TLSFileCheck {
    private static func problems(of supplied: SuppliedCertificate, now: Int) -> [FileProblem] {
        guard let identity = Identity(supplied), let leaf = identity.chain.first else {
            return [FileProblem("is not used: it needs a certificate in PEM, and the key that belongs to it")]
        }
        let names = ServerNames([identity.names])
        var texts = supplied.hosts.filter { !identity.names.contains($0) && names.index(for: $0) == nil }
            .map { "is not for \($0), so that browsers refuse it there" }
        if !leaf.isValid(at: now) { texts.append("has expired or is not valid yet; renew it") }
        return texts.map { FileProblem($0, isWarning: true) }
    }
}
