package import ApusConfiguration
import Certificates
import Files
import Proxy
import Routing

/// Checks of what a configuration names, which its own module cannot make.
extension Node {
    /// What is wrong with a regular expression of a route; nil when it can be used.
    package static func validateRegularExpression(_ pattern: String) -> String? {
        RegularExpression.validate(pattern)
    }

    /// What is wrong with a file that a configuration names, such as a certificate; empty when it can be used.
    ///
    /// - Parameters:
    ///   - file: The file and its use.
    ///   - isStrict: Whether a certificate that is expired or not yet valid is an error. It is for a check in advance, but not
    ///     for the start of a node, which has other names to serve.
    /// - Returns: Each with its remedy.
    package static func validateFile(_ file: ConfiguredFile, isStrict: Bool) -> [FileProblem] {
        switch file {
        case .sharedKeys(let path): Self.problems(ofKeys: path)
        case .clusterKeys(let path): Self.problems(ofClusterKeys: path)
        case .adminTokens(let path): OperatorPart.problems(ofTokens: path)
        case .accountKey(let path): CertificateOrder.problems(ofKey: path)
        case .backends(let path): Self.problems(ofBackends: path, isStrict: isStrict)
        case .users, .tokenKeys, .passwordHash: AccessFileCheck.problems(of: file)
        case .addresses(let path): AddressList.problems(ofFile: path)
        case .page(let path): PageFault.problems(ofPage: path)
        case .folder(let path): ServedFolder.problems(of: path)
        case .map(let path, let kind, let ignoresCase):
            MapTable.problems(of: path, kind, ignoresCase: ignoresCase)
        case .certificate, .key, .authorities, .revocations, .suppliedCertificate, .suppliedTrust:
            TLSFileCheck.problems(of: file, isStrict: isStrict)
        }
    }
}
