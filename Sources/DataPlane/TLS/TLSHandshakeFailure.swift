import NIOSSL

/// Why a client's TLS handshake failed.
package enum TLSHandshakeFailure: UInt8, CaseIterable, Sendable {
    case plainHTTP
    /// The client offered no supported TLS version.
    case version
    /// The client and server have no cipher suite or elliptic curve in common.
    case cipher
    /// The client's certificate is missing or not valid.
    case clientCertificate
    /// The client sent an alert, most likely to reject the certificate.
    case alert
    case closed
    case timeout
    /// This handshake was aborted as the oldest one when the limit of concurrent handshakes was reached.
    case limit
    /// None of the protocols that the client offers (ALPN) is supported here.
    case applicationProtocol
    /// The client sent something other than valid TLS.
    case malformed
    /// No certificate matches the SNI name, and the listener rejects unknown names.
    case unknownName
    /// A peer that `accept_proxy` does not list sent a PROXY header.
    case proxyHeader

    package var name: StaticString {
        switch self {
        case .plainHTTP: "plain_http"
        case .version: "protocol_version"
        case .cipher: "no_shared_cipher"
        case .clientCertificate: "client_certificate"
        case .alert: "alert_received"
        case .closed: "client_gone"
        case .timeout: "timeout"
        case .limit: "limit"
        case .applicationProtocol: "no_application_protocol"
        case .malformed: "protocol_error"
        case .unknownName: "unrecognized_name"
        case .proxyHeader: "proxy_header"
        }
    }

    /// Classifies a NIOSSL error, which exposes its cause only through BoringSSL's error name.
    package init(_ error: any Error) {
        guard let error = error as? NIOSSLError, case .handshakeFailed(let failure) = error else {
            self = error is NIOSSLError ? .malformed : .closed
            return
        }
        let text = "\(failure)"
        if failure == .sslError([.eofDuringHandshake]) || failure == .syscallError {
            self = .closed
        } else if text.contains("HTTP_REQUEST") || text.contains("HTTPS_PROXY_REQUEST") {
            self = .plainHTTP
        } else if text.contains("UNSUPPORTED_PROTOCOL") || text.contains("WRONG_SSL_VERSION") {
            self = .version
        } else if text.contains("NO_SHARED_CIPHER") || text.contains("NO_SHARED_GROUP")
            || text.contains("NO_COMMON_SIGNATURE")
        {
            self = .cipher
        } else if text.contains("CERTIFICATE_VERIFY_FAILED") || text.contains("PEER_DID_NOT_RETURN_A_CERTIFICATE") {
            self = .clientCertificate
        } else if text.contains("_ALERT_") {
            self = .alert
        } else {
            self = .malformed
        }
    }
}
