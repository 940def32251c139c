import NIOSSL
import TLS

/// The checks that RFC 8555 requires of a client's input.
package enum ACMESyntax {
    /// Whether a challenge token has only base64url characters, without padding (section 8.3).
    package static func isToken(_ bytes: some Collection<UInt8>) -> Bool {
        !bytes.isEmpty
            && bytes.allSatisfy { (byte: UInt8) -> Bool in
                switch Unicode.Scalar(byte) {
                case "a"..."z", "A"..."Z", "0"..."9", "-", "_": true
                default: false
                }
            }
    }

    /// Returns a failure unless every PEM block of a chain is a certificate (section 11.4).
    ///
    /// Text between the blocks is allowed, as in RFC 7468.
    static func validateChain(_ pem: [UInt8]) -> ACMEOrderStateMachine.Failure? {
        let blockCount: Int = pem.ranges(of: Array("-----BEGIN".utf8)).count
        guard (try? NIOSSLCertificate.all(inPEM: pem))?.count != blockCount else { return nil }
        return .init(text: "ACME server returned a chain with a PEM block that is not a certificate", isIssued: true)
    }
}
