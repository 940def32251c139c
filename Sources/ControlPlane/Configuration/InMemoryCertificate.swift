/// A TLS certificate and key held in memory rather than in files, such as from a Kubernetes Secret.
package struct InMemoryCertificate: Sendable, Hashable {
    /// A unique, human-readable name, such as `secret shop/web-tls`.
    package var name: String
    /// PEM: the leaf certificate, then its intermediates.
    package var chainPEM: [UInt8]
    /// The private key in PEM format; never logged.
    package var privateKeyPEM: [UInt8]
    /// The SNI names for which the certificate is served; its SANs are ignored, so that it cannot take over other hosts.
    ///
    /// If empty, this is a default certificate, which is also served for its SANs. `.example.com` matches subdomains of
    /// any depth.
    package var hosts: [String]
    /// Whether this is also the default certificate, used when no certificate matches the client's SNI name.
    package var isFallback = false

    package init(name: String, chainPEM: [UInt8], privateKeyPEM: [UInt8], hosts: [String]) {
        (self.name, self.chainPEM, self.privateKeyPEM, self.hosts) = (name, chainPEM, privateKeyPEM, hosts)
    }
}

/// In-memory CAs and a client certificate for TLS to backends, such as from a Kubernetes Secret.
package struct InMemoryBackendTLSMaterial: Sendable, Hashable {
    /// A human-readable name for the origin of these certificates, such as `secret shop/backends`.
    package var name: String
    /// PEM: the CAs that verify backend certificates; nil leaves verification to the pool's settings.
    package var caCertificates: [UInt8]?
    /// The maximum number of intermediate CAs; nil for no limit.
    package var verifyDepth: Int?
    /// The client certificate presented to backends, if any.
    package var clientCertificate: InMemoryCertificate?
    /// DNS names and URIs, one of which a backend's certificate must have; empty verifies the server name instead.
    package var subjectAltNames: [String] = []
    /// Whether a TCP listener uses the pool.
    package var isUsedByTCPListener = false

    package init(name: String) { self.name = name }
}
