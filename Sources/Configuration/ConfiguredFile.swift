/// A file that the configuration names, for the caller to read and check.
package enum ConfiguredFile: Sendable, Hashable {
    /// A certificate, followed by those that lead to its authority.
    case certificate(String)
    /// The private key of a certificate.
    case key(String, certificate: String)
    case authorities(String)
    /// Lists of the certificates that authorities, whose certificates another file has, have revoked.
    case revocations(String, authorities: String)
    /// Keys that nodes share, made by `apus keygen`.
    case sharedKeys(String)
    /// The keys that a cluster's packets are sealed with, made by `apus keygen`.
    case clusterKeys(String)
    /// Tokens by which the admin API knows its operators.
    case adminTokens(String)
    /// The key of an account at an authority.
    case accountKey(String)
    case backends(String)
    /// Addresses and networks that are refused.
    case addresses(String)
    /// Users and the hashes of their passwords.
    case users(String)
    /// Keys by which tokens are signed.
    case tokenKeys(String)
    /// A password hash in the configuration itself; whoever checks files of users knows which kinds of hashes there are.
    case passwordHash(String)
    /// A certificate with its key that an object outside of the file has.
    case suppliedCertificate(SuppliedCertificate)
    /// Authorities and a certificate for backends that such an object has.
    case suppliedTrust(SuppliedTrust)
    /// The file of an error page.
    case page(String)
    /// A folder whose files are served.
    case folder(String)
    /// Entries of a map, and how their keys are compared.
    case map(String, ValueMap.Kind, ignoresCase: Bool)

    /// Where it is; nil for what is in the configuration itself.
    var path: String? {
        switch self {
        case .certificate(let path), .key(let path, _), .authorities(let path), .revocations(let path, _),
            .sharedKeys(let path), .clusterKeys(let path), .adminTokens(let path), .accountKey(let path),
            .backends(let path), .users(let path), .tokenKeys(let path), .page(let path), .folder(let path),
            .map(let path, _, _), .addresses(let path):
            path
        case .passwordHash, .suppliedCertificate, .suppliedTrust: nil
        }
    }
}

package struct FileProblem: Sendable, Equatable {
    /// What it is and how to mend it; one line.
    package var message: String
    /// Whether the file can be used all the same.
    package var isWarning: Bool

    package init(_ message: String, isWarning: Bool = false) {
        self.message = message
        self.isWarning = isWarning
    }
}
