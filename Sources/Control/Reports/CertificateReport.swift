/// The state of an ACME-managed domain name.
package struct CertificateReport: Sendable, Equatable, JSONRecord {
    package var name = ""
    /// The issuer of the current certificate, if there is one.
    package var issuer: String?
    /// Seconds until the current certificate expires.
    ///
    /// Negative if it has expired, nil if there is none.
    package var secondsUntilExpiry: Int?
    /// Seconds until the next ACME order, or 0 if renewal is due.
    package var secondsUntilRenewal: Int?
    /// The member that is currently ordering a certificate, if any.
    package var orderingMember: String?
    /// The number of failed attempts since the last issuance.
    package var failures = 0
    /// The error of the last attempt, if it failed.
    package var error: String?
    /// The ACME challenge type, or nil if the node does not report it.
    package var challengeType: String?

    package init() {}

    package init(
        name: String,
        issuer: String?,
        secondsUntilExpiry: Int?,
        secondsUntilRenewal: Int?,
        orderingMember: String?,
        failures: Int,
        error: String?,
        challengeType: String? = nil
    ) {
        self.name = name
        self.issuer = issuer
        self.secondsUntilExpiry = secondsUntilExpiry
        self.secondsUntilRenewal = secondsUntilRenewal
        self.orderingMember = orderingMember
        self.failures = failures
        self.error = error
        self.challengeType = challengeType
    }

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("name", &name)
        try json.nullable("issuer", &issuer)
        try json.nullable("expires_seconds", &secondsUntilExpiry)
        try json.nullable("next_seconds", &secondsUntilRenewal)
        try json.nullable("ordered_by", &orderingMember)
        try json.value("failures", &failures)
        try json.nullable("error", &error)
        try json.optional("proof", &challengeType)
    }
}

/// The body of `/v1/certificates`.
struct CertificatesDocument: Codable {
    var certificates: [CertificateReport]

    private enum CodingKeys: String, CodingKey { case certificates }
}
