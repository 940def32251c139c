/// A file referenced by the configuration, for the caller to read and validate.
package enum ConfiguredFile: Sendable, Hashable {
    /// A certificate followed by its intermediates.
    case certificate(String)
    /// The private key of a certificate.
    case key(String, certificate: String)
    case caFile(String)
    /// A CRL file, and the file of the CAs that issued the CRLs.
    case crlFile(String, caFile: String)
    /// Keys that nodes share, made by `apus keygen`.
    case sharedKeys(String)
    /// The keys that a cluster's packets are sealed with, made by `apus keygen`.
    case clusterKeys(String)
    /// Admin API tokens.
    case adminTokens(String)
    /// The key for ACME external account binding.
    case accountKey(String)
    case backends(String)
    /// Addresses and networks to reject.
    case blocklist(String)
    /// Users and the hashes of their passwords.
    case users(String)
    /// The keys that verify JWTs.
    case jwks(String)
    /// An inline password hash; the caller that validates user files knows the supported hash formats.
    case passwordHash(String)
    /// A certificate and key from a dynamic source.
    case suppliedCertificate(SuppliedCertificate)
    /// CAs and a client certificate for backend TLS, from a dynamic source.
    case suppliedTrust(SuppliedBackendTLS)
    /// The file of an error page.
    case errorPage(String)
    /// A directory of static files.
    case directory(String)
    /// Entries of a map, and how their keys are compared.
    case map(String, ValueMap.Kind, ignoresCase: Bool)

    /// The file's path; nil for inline content.
    var path: String? {
        switch self {
        case .certificate(let path), .key(let path, _), .caFile(let path), .crlFile(let path, _),
            .sharedKeys(let path), .clusterKeys(let path), .adminTokens(let path), .accountKey(let path),
            .backends(let path), .users(let path), .jwks(let path), .errorPage(let path), .directory(let path),
            .map(let path, _, _), .blocklist(let path):
            path
        case .passwordHash, .suppliedCertificate, .suppliedTrust: nil
        }
    }
}

package struct FileProblem: Sendable, Equatable {
    /// One line that states the problem and how to fix it.
    package var message: String
    /// Whether the file is still usable.
    package var isWarning: Bool

    package init(_ message: String, isWarning: Bool = false) {
        self.message = message
        self.isWarning = isWarning
    }
}
