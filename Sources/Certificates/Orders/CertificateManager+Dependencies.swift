/// The cluster transport for certificate records, which it treats as opaque bytes.
package protocol CertificatePeers: Sendable {
    /// Broadcasts the digest of this node's records.
    func announceCertificates(_ digest: UInt64)
    /// Requests records from a member; returns nil if it does not respond.
    func requestCertificates(of name: String, _ request: [UInt8]) async -> [UInt8]?
}

/// Receives the certificate status that affects a node's readiness.
package protocol CertificateReadiness: Sendable {
    /// Called once the node has fetched the cluster's certificates.
    func certificatesSynchronized()
    /// Reports the names without a certificate (nil if ACME is unused) and the names whose last order failed.
    func certificatesPending(_ names: [String]?, failing: [String])
}
