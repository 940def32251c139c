/// The client certificate (mTLS) verification settings for some of a listener's SNI names.
///
/// The handshake alone cannot enforce them: it succeeds without a certificate, and a request's Host may differ from the
/// SNI name. Routes therefore check the verification result, through ``ClientCertificateVariable`` values.
package struct ClientCertificatePolicy: Sendable, Hashable {
    /// The trusted CAs and the verification depth; its `name` is also the policy's name.
    package var trustedCASettings: InMemoryBackendTLSMaterial
    /// The CRLs in PEM or DER format; nil skips revocation checks.
    package var crl: [UInt8]?

    package init(trust: InMemoryBackendTLSMaterial, crl: [UInt8]?) { (self.trustedCASettings, self.crl) = (trust, crl) }
}

/// Pseudo-headers that expose the result of client certificate verification to route conditions and templates.
///
/// The values always come from the connection, never from the request.
package enum ClientCertificateVariable: String, Sendable {
    /// The name of the client certificate policy that was applied to the TLS handshake.
    case policy = "apus-tls-policy"
    /// `SUCCESS` with a verified certificate, otherwise `NONE`.
    case verification = "apus-tls-verification"
    case subject = "apus-tls-subject"
    case issuer = "apus-tls-issuer"
    /// The certificate in percent-encoded PEM format.
    case certificate = "apus-tls-certificate"
}
