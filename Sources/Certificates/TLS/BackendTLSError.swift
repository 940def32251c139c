import NIOCore
import NIOSSL

/// Why TLS with a backend failed, as far as an operator can act on it.
package struct BackendTLSError {
    package enum Kind: Equatable {
        /// The backend's certificate is for other names.
        case name
        /// The backend's certificate is of no known authority, has expired, or is not valid yet.
        case certificate
        /// The backend refused with an alert.
        case alert
        /// The backend speaks no TLS, or none in common.
        case version
    }

    package let kind: Kind
    /// For the log, one line.
    package let text: String

    /// Nil for an error that has nothing to do with TLS, and for the end of a connection without a close_notify.
    ///
    /// The library reports the kind of error only by the name that BoringSSL gives it.
    package init?(_ error: any Error) {
        guard error is NIOSSLError || error is NIOSSLExtraError || error is BoringSSLError else { return nil }
        if case NIOSSLError.uncleanShutdown = error { return nil }
        let text = "\(error)"
        if error as? NIOSSLExtraError == .failedToValidateHostname {
            self.kind = .name
            self.text = "TLS: its certificate is not for the name or address that was asked for"
        } else if text.contains("CERTIFICATE_VERIFY_FAILED") {
            self.kind = .certificate
            self.text = "TLS: its certificate is out of its time, or of no authority that the pool trusts"
        } else if let alert = Self.alert(in: text) {
            self.kind = .alert
            self.text = "TLS: it refused this node with the alert \(alert)\(Self.remedy(alert))"
        } else if text.contains("EOF during handshake") {
            self.kind = .version
            self.text = Self.closing
        } else {
            self.kind = .version
            self.text = "TLS: it speaks none, or no version or cipher suite in common"
        }
    }

    /// Why a handshake came to nothing about which TLS says nothing; for the log.
    static func text(ofEnd error: (any Error)?) -> String {
        if case ChannelError.connectTimeout? = error {
            return "TLS: it did not answer in time; it may speak none at this port"
        }
        return self.closing
    }

    private static let closing = "TLS: it closed the connection during the handshake; it may speak none at this port"

    /// What an alert mostly means, and what helps; empty where it says that itself.
    private static func remedy(_ alert: String) -> String {
        switch alert {
        case "handshake_failure":
            ": there may be no cipher suite in common; an old server may need the pool's tls.ciphers"
        case "protocol_version": ": it speaks older versions of TLS only"
        case "unrecognized_name": ": it does not know the name that it was asked for; see the pool's tls.server_name"
        case "certificate_required", "bad_certificate", "unknown_ca":
            ": it wants a certificate of this node that it trusts; see the pool's tls.certificate"
        default: ""
        }
    }

    /// `BAD_CERTIFICATE` of `SSLV3_ALERT_BAD_CERTIFICATE`, in lower case.
    private static func alert(in text: String) -> String? {
        let mark = "_ALERT_"
        var rest = Substring(text)
        while !rest.isEmpty, !rest.hasPrefix(mark) { rest.removeFirst() }
        guard !rest.isEmpty else { return nil }
        let name = rest.dropFirst(mark.count).prefix { $0 == "_" || $0.isASCII && ($0.isLetter || $0.isNumber) }
        return name.lowercased()
    }
}
