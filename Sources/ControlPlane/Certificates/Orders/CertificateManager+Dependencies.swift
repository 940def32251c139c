/// The cluster transport for certificate records, which it treats as opaque bytes.
package protocol CertificateSyncTransport: Sendable {
    /// Broadcasts the digest of this node's ACME account, certificate and order records to the cluster.
    func announceCertificates(_ digest: UInt64)
    /// Requests certificate records from a cluster member; returns nil if it does not respond.
    func requestCertificates(fromMember name: String, _ request: [UInt8]) async -> [UInt8]?
}

/// Receives the certificate status for a node's readiness report and its problems.
package protocol CertificateReadinessObserver: Sendable {
    /// Reports the names without a certificate (nil if ACME is unused) and the names whose last order failed.
    func recordPendingCertificates(domains: [String]?, failedDomains: [String])
    /// Reports the names whose order has been due for an hour without an attempt.
    func recordOverdueCertificates(domains: [String])
}
