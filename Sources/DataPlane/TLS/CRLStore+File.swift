package import ApusConfiguration
import Base
package import Cryptography
package import NIOSSL

/// Loads and validates CRL files.
extension CRLStore {
    /// The maximum size of a CRL file in bytes.
    ///
    /// CRLs with a million entries take about 64 MB in PEM.
    private static let maxFileSize = 64 << 20

    /// Loads a listener's CRL file, or returns nil if none is configured; blocks.
    package init?(_ clients: Listener.ClientCertificates, _ caCertificates: [NIOSSLCertificate]) throws(TLSFileError) {
        guard let path = clients.crlFile else { return nil }
        try self.init(path: path, caCertificates, of: clients.caFile)
    }

    private init(path: String, _ caCertificates: [NIOSSLCertificate], of file: String) throws(TLSFileError) {
        let content = try TLSFileContents(path: path, maxSize: Self.maxFileSize)
        let bytes = Self.isDER(content.bytes) ? content.bytes : try PEMText(content.bytes, file: path).bytes
        try self.init(bytes, path: path, caCertificates, of: file)
    }

    private init(_ bytes: [UInt8], path: String, _ caCertificates: [NIOSSLCertificate], of file: String)
        throws(TLSFileError)
    {
        do throws(LoadError) {
            try self.init(bytes, of: caCertificates.compactMap { try? $0.toDERBytes() })
        } catch {
            switch error {
            case .invalidCRL:
                throw TLSFileError(path, "contains no CRL; use PEM (X509 CRL) or DER format")
            case .unknownIssuer(let issuer):
                let remedy = "add that CA's certificate to the file"
                throw TLSFileError(path, "no CA in \(file) signed the CRL of \(issuer); \(remedy)")
            }
        }
    }

    /// Reports the CRLs that cover only part of their CA's revocations, and the CAs without a valid CRL.
    ///
    /// Throws if the file cannot be loaded.
    static func problems(ofCRLFile path: String, caFile: String, now: Int, isStrict: Bool) throws(TLSFileError)
        -> [ReferencedFileDiagnostic]
    {
        // Errors in the CA file are reported when that file is checked.
        guard let caCertificates = try? TLSIdentity.readChain(of: caFile) else { return [] }
        let lists = try Self(path: path, caCertificates, of: caFile)
        return lists.caStatuses.flatMap { caStatus in
            let limits = caStatus.incompleteReasons.map { limit in
                ReferencedFileDiagnostic(
                    "\(path): a CRL of \(caStatus.name) \(limit.scopeLimitDescription), so it is not a full CRL",
                    isWarning: true
                )
            }
            let rejection = caStatus.clientRejectionReason(at: now).map { reason in
                ReferencedFileDiagnostic("\(path): \(reason)", isWarning: !isStrict || caStatus.nextUpdate == nil)
            }
            return limits + [rejection].compactMap(\.self)
        }
    }

    /// Reports the CAs of a client certificate policy whose clients are all rejected for lack of a valid CRL.
    ///
    /// Throws if the CAs or CRLs cannot be loaded.
    static func problems(of policy: ClientCertificatePolicy, now: Int) throws(TLSFileError)
        -> [ReferencedFileDiagnostic]
    {
        let caCertificates = try policy.trustedCASettings.trustAnchors ?? []
        guard let crl = policy.crl else { return [] }
        let name = "ca.crl in \(policy.trustedCASettings.name)"
        let lists = try Self(crl, path: name, caCertificates, of: "ca.crt")
        return lists.clientRejectionReasons(at: now).map { ReferencedFileDiagnostic("\(name): \($0)", isWarning: true) }
    }

    /// Returns a message for each CA whose CRL is missing or expired at `now` (Unix seconds), which normally rejects its clients.
    package func clientRejectionReasons(at now: Int) -> [String] {
        self.caStatuses.filter { !$0.skipsRevocationCheck }.compactMap { $0.clientRejectionReason(at: now) }
    }
}

extension ClientCertificatePolicy {
    /// The time at which the next CRL expires, if any; times are Unix seconds.
    package func nextCRLExpiry(from now: Int) -> Int? {
        guard let crl, let anchors = try? trustedCASettings.trustAnchors,
            let lists = try? CRLStore(crl, of: anchors.compactMap { try? $0.toDERBytes() })
        else { return nil }
        return lists.caStatuses.compactMap(\.nextUpdate).filter { $0 >= now }.min()
    }
}

extension CRLStore.CAStatus {
    /// Describes the effect on clients if this CA has no valid CRL, or returns nil if it has one.
    fileprivate func clientRejectionReason(at now: Int) -> String? {
        guard self.nextUpdate ?? 0 < now else { return nil }
        if self.skipsRevocationCheck {
            return
                "there is no CRL of \(self.name), so revoked intermediate CAs go undetected; add its latest CRL"
        }
        let problem =
            if let end = self.nextUpdate {
                "the CRL of \(self.name) expired on \(UTCDateFormat.format(unixSeconds: end))"
            } else {
                "there is no \(self.incompleteReasons.isEmpty ? "" : "full ")CRL of \(self.name)"
            }
        return "\(problem), so its clients are rejected; add its latest CRL"
    }
}

extension CRLStore.IncompleteReason {
    /// Describes how the CRL's scope is limited.
    fileprivate var scopeLimitDescription: String {
        switch self {
        case .delta: "lists only changes since an earlier one (delta)"
        case .onlyCACerts: "covers only CA certificates"
        case .onlyUserCerts: "covers only end-entity certificates"
        case .onlyAttributeCerts: "covers only attribute certificates"
        case .onlySomeReasons: "covers only some revocation reasons"
        case .distributionPoint: "covers only certificates that name its distribution point"
        case .unknown(let identifier): "has an unsupported critical extension (\(identifier))"
        }
    }
}
