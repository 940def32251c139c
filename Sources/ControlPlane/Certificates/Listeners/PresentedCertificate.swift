import ApusConfiguration
import Cryptography
import NIOSSL
import TLS

/// The configured certificate that a handshake for a name gets, which hides any on-demand one.
package enum PresentedCertificate: Sendable, Equatable {
    /// A certificate of `tls.auto`, with the space-separated names of its order.
    case ordered(names: String)
    /// A file, or a certificate from a source such as Kubernetes; `notAfter` is in Unix seconds.
    case supplied(file: String, issuer: String, notAfter: Int)

    /// Returns nil if no such certificate covers the name.
    ///
    /// If listeners differ, those that could order a certificate for the name count, and an ordered one comes first.
    package init?(for name: String, on listeners: [ListenerTLS]) {
        let ordering: [ListenerTLS] = listeners.filter {
            $0.settings.ordersOnDemand || $0.acmeNameIndex.index(for: name) != nil
        }
        let found: [TLSIdentity?] = (ordering.isEmpty ? listeners : ordering).map { $0.snapshot.identity(for: name) }
        let identities: [TLSIdentity] = found.compactMap(\.self)
        guard ordering.isEmpty || identities.count == found.count,
            let first = identities.min(by: { $0.notAfter < $1.notAfter })
        else { return nil }
        if let names = identities.lazy.compactMap(\.orderedNames).first {
            self = .ordered(names: names)
        } else {
            let der: [UInt8] = (try? first.chain.first?.toDERBytes()) ?? []
            let issuer: String = X509SubjectFormatter.format(der: der, formatsIssuer: true)
            self = .supplied(file: first.files.certificatePath, issuer: issuer, notAfter: first.notAfter)
        }
    }
}

extension ListenerTLS.Snapshot {
    fileprivate func identity(for name: String) -> TLSIdentity? {
        let names: ServerNameIndex =
            self.selector?.serverNameIndex ?? ServerNameIndex(self.identities.map(\.coveredNames))
        return names.index(for: name).flatMap { self.identities[$0].isPlaceholder ? nil : self.identities[$0] }
    }
}
