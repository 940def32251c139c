import Cryptography
package import NIOSSL

/// Formats a verified client certificate as an Envoy-compatible `X-Forwarded-Client-Cert` value.
package enum ClientCertificateHeader {
    /// The maximum number of subject alternative names of each type.
    private static let maxNameCount = 16
    /// Subject alternative names are truncated to this many bytes.
    private static let maxNameLength = 1_024

    /// Returns `By=…;Hash=…;Subject="CN=…";URI=…;DNS=…`.
    ///
    /// The URIs of `serverCertificate` become the `By` values.
    package static func value(of certificate: NIOSSLCertificate, serverCertificate: NIOSSLCertificate?, subject: String)
        -> String
    {
        let bytes = (try? certificate.toDERBytes()) ?? []
        let digest = SHA256.hash(bytes).map { self.hexadecimal($0) }.joined()
        let uris = self.subjectAltNames(of: certificate, type: .uri)
        return
            ((serverCertificate.map { self.subjectAltNames(of: $0, type: .uri) } ?? []).map { "By=\($0)" }
            + ["Hash=\(digest)", "Subject=\"\(subject)\""]
            // Always include `URI=`, even if the certificate has no URI name.
            + (uris.isEmpty ? [""] : uris).map { "URI=\($0)" }
            + self.subjectAltNames(of: certificate, type: .dnsName).map { "DNS=\($0)" }).joined(separator: ";")
    }

    private static func subjectAltNames(of certificate: NIOSSLCertificate, type kind: _SubjectAlternativeName.NameType)
        -> [String]
    {
        certificate._subjectAlternativeNames().filter { $0.nameType == kind }.prefix(self.maxNameCount)
            .map { self.escaped($0.contents) }
    }

    /// Percent-encodes the bytes of a certificate name that would act as delimiters in the header or are not visible
    /// ASCII.
    static func escaped(_ name: some Sequence<UInt8>) -> String {
        var escaped = ""
        for byte in name {
            guard escaped.utf8.count < self.maxNameLength else { break }
            switch byte {
            case UInt8(ascii: ";"), UInt8(ascii: ","), UInt8(ascii: "\""): escaped += "%\(self.hexadecimal(byte))"
            case 0x21...0x7E: escaped.unicodeScalars.append(UnicodeScalar(byte))
            default: escaped += "%\(self.hexadecimal(byte))"
            }
        }
        return escaped
    }

    private static func hexadecimal(_ byte: UInt8) -> String { (byte < 16 ? "0" : "") + String(byte, radix: 16) }
}
