/// A name for which the cluster orders certificates.
package struct CertificateReport: Sendable, Equatable, JSONRecord {
    package var name = ""
    /// Who issued the certificate in use; nil without one.
    package var issuer: String?
    /// Seconds until it expires, negative when it has; nil without one.
    package var expiresSeconds: Int?
    /// Seconds until the next one is ordered, 0 when that is due.
    package var nextSeconds: Int?
    /// The member that orders a certificate now; nil for none.
    package var orderedBy: String?
    /// Attempts that failed since the last certificate.
    package var failures = 0
    /// Why the last attempt failed; nil when none did.
    package var error: String?
    /// The way in which the name is proved to the authority, as ACME calls it; nil where the node does not say.
    package var proof: String?

    package init() {}

    package init(
        name: String,
        issuer: String?,
        expiresSeconds: Int?,
        nextSeconds: Int?,
        orderedBy: String?,
        failures: Int,
        error: String?,
        proof: String? = nil
    ) {
        self.name = name
        self.issuer = issuer
        self.expiresSeconds = expiresSeconds
        self.nextSeconds = nextSeconds
        self.orderedBy = orderedBy
        self.failures = failures
        self.error = error
        self.proof = proof
    }

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("name", &name)
        try json.nullable("issuer", &issuer)
        try json.nullable("expires_seconds", &expiresSeconds)
        try json.nullable("next_seconds", &nextSeconds)
        try json.nullable("ordered_by", &orderedBy)
        try json.value("failures", &failures)
        try json.nullable("error", &error)
        try json.optional("proof", &proof)
    }
}

/// The body of `/v1/certificates`.
struct CertificatesDocument: Codable {
    var certificates: [CertificateReport]

    private enum CodingKeys: String, CodingKey { case certificates }
}
