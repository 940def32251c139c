/// The state of an ACME-managed domain name.
package struct CertificateReport: Sendable, Equatable, JSONFieldCodable {
    package var domainName = ""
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
    /// The number of failed ACME orders since the certificate was last issued.
    package var failedAttemptCount = 0
    /// The error of the last attempt to obtain the certificate, if it failed.
    package var lastError: String?
    /// The ACME challenge type, or nil if the node does not report it.
    package var challengeType: String?
    /// The state of an on-demand name, such as `valid` or `denied`; nil for a configured name.
    package var onDemandState: String?
    /// The file or other source of the certificate, if visitors get one that was not ordered.
    package var file: String?

    package init() {}

    package init(
        domainName: String,
        issuer: String?,
        secondsUntilExpiry: Int?,
        secondsUntilRenewal: Int?,
        orderingMember: String?,
        failedAttemptCount: Int,
        lastError: String?,
        challengeType: String? = nil
    ) {
        self.domainName = domainName
        self.issuer = issuer
        self.secondsUntilExpiry = secondsUntilExpiry
        self.secondsUntilRenewal = secondsUntilRenewal
        self.orderingMember = orderingMember
        self.failedAttemptCount = failedAttemptCount
        self.lastError = lastError
        self.challengeType = challengeType
    }

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("name", &domainName)
        try json.nullableField("issuer", &issuer)
        try json.nullableField("expires_seconds", &secondsUntilExpiry)
        try json.nullableField("next_seconds", &secondsUntilRenewal)
        try json.nullableField("ordered_by", &orderingMember)
        try json.field("failures", &failedAttemptCount)
        try json.nullableField("error", &lastError)
        try json.optionalField("proof", &challengeType)
        try json.optionalField("state", &onDemandState)
        try json.optionalField("file", &file)
    }
}

/// The body of `/v1/domains`.
struct DomainsDocument: Codable, Sendable {
    var certificates: [CertificateReport]
    /// The value of `after` for the next page, if there is one.
    var next: String?

    private enum CodingKeys: String, CodingKey { case certificates, next }
}

/// The body of `/v1/certificates`.
package struct CertificatesDocument: Codable, Sendable {
    package var certificates: [CertificateReport]
    /// The number of on-demand names in each state, or nil if `on_demand` is not configured.
    var onDemandCounts: [String: Int]?

    private enum CodingKeys: String, CodingKey {
        case certificates = "certificates"
        case onDemandCounts = "on_demand"
    }
}
