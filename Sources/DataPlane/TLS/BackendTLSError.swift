import NIOCore
import NIOSSL

/// A backend TLS failure, classified and described for operators.
package struct BackendTLSError {
    package enum Kind: Equatable {
        /// The backend's certificate does not match the requested host name or address.
        case name
        /// The backend's certificate is untrusted, expired or not yet valid.
        case certificate
        /// The backend sent a TLS alert.
        case alert
        /// The backend does not support TLS, or shares no version or cipher suite.
        case version
    }

    package let kind: Kind
    /// A one-line log message.
    package let logMessage: String

    /// Classifies a backend TLS error; nil for non-TLS errors and for a close without close_notify.
    ///
    /// NIOSSL exposes the kind of error only through BoringSSL's error name.
    package init?(_ error: any Error) {
        guard error is NIOSSLError || error is NIOSSLExtraError || error is BoringSSLError else { return nil }
        if case NIOSSLError.uncleanShutdown = error { return nil }
        let text = "\(error)"
        if error as? NIOSSLExtraError == .failedToValidateHostname {
            self.kind = .name
            self.logMessage = "TLS: backend certificate does not match the requested name or address"
        } else if text.contains("CERTIFICATE_VERIFY_FAILED") {
            self.kind = .certificate
            self.logMessage = "TLS: backend certificate is expired, not yet valid or issued by an untrusted CA"
        } else if let alert = Self.alertName(in: text) {
            self.kind = .alert
            self.logMessage = "TLS: backend sent alert \(alert)\(Self.remedy(forAlert: alert))"
        } else if text.contains("EOF during handshake") {
            self.kind = .version
            self.logMessage = Self.closedDuringHandshakeMessage
        } else {
            self.kind = .version
            self.logMessage = "TLS: backend does not support TLS, or has no version or cipher suite in common"
        }
    }

    /// Describes a handshake that ended without a TLS error.
    static func handshakeAbortMessage(for error: (any Error)?) -> String {
        if case ChannelError.connectTimeout? = error {
            return "TLS: handshake timed out; this port may not use TLS"
        }
        return self.closedDuringHandshakeMessage
    }

    private static let closedDuringHandshakeMessage =
        "TLS: connection closed during the handshake; this port may not use TLS"

    /// Returns the usual cause and remedy of an alert, or an empty string if it is self-explanatory.
    private static func remedy(forAlert alert: String) -> String {
        switch alert {
        case "handshake_failure":
            ": there may be no cipher suite in common; an old server may need the pool's tls.ciphers"
        case "protocol_version": ": the backend supports only older TLS versions"
        case "unrecognized_name": ": the backend does not recognize the SNI name; see the pool's tls.server_name"
        case "certificate_required", "bad_certificate", "unknown_ca":
            ": the backend requires a trusted client certificate; see the pool's tls.certificate"
        default: ""
        }
    }

    /// Extracts the alert name, such as `bad_certificate` from `SSLV3_ALERT_BAD_CERTIFICATE`.
    private static func alertName(in text: String) -> String? {
        let mark = "_ALERT_"
        var rest = Substring(text)
        while !rest.isEmpty, !rest.hasPrefix(mark) { rest.removeFirst() }
        guard !rest.isEmpty else { return nil }
        let name = rest.dropFirst(mark.count).prefix { $0 == "_" || $0.isASCII && ($0.isLetter || $0.isNumber) }
        return name.lowercased()
    }
}
