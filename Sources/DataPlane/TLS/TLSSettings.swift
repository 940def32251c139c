package import ApusConfiguration
package import Cryptography
package import NIOSSL

/// Settings shared by all TLS contexts.
package enum TLSSettings {
    /// The key exchange groups of Mozilla's "intermediate" TLS profile, in its order of preference.
    package static let curves: [NIOTLSCurve] = [.x25519_MLKEM768, .x25519, .secp256r1, .secp384r1]
}

extension MinimumTLSVersion {
    /// The corresponding NIOSSL version.
    package var version: TLSVersion {
        switch self {
        case .version12: .tlsv12
        case .version13: .tlsv13
        }
    }
}

extension TrustAnchors {
    /// Creates trust anchors for custom verification.
    ///
    /// Returns nil if NIOSSL can verify against these CAs itself, unless `forcesCustomVerification` is set.
    package convenience init?(
        _ caCertificates: [NIOSSLCertificate],
        forcesCustomVerification: Bool = false,
        depth: Int?
    ) {
        self.init(
            caCertificates.compactMap { try? $0.toDERBytes() },
            forcesCreation: forcesCustomVerification,
            maxIntermediateCAs: depth
        )
    }

    /// Whether the chain's leaf certificate is currently valid and trusted.
    package func verify(_ chain: [NIOSSLCertificate], for purpose: Purpose) -> Bool {
        let certificates = chain.compactMap { try? $0.toDERBytes() }
        return certificates.count == chain.count && self.verify(certificates, for: purpose)
    }
}
