extension ReportFormatter {
    /// Formats the output of `apus certificates`.
    package static func certificateList(_ document: CertificatesDocument) -> [String] {
        guard let counts = document.onDemandCounts else { return certificates(document.certificates) }
        let table: [String] = document.certificates.isEmpty ? [] : certificates(document.certificates) + [""]
        return table + ["On demand: \(onDemandSummary(counts))"]
    }

    /// Lists the numbers of on-demand names by state, such as `12 valid, 1 failed`.
    package static func onDemandSummary(_ counts: [String: Int]) -> String {
        let used: [(key: String, value: Int)] = counts.filter { $0.value > 0 }.sorted {
            ($1.value, $0.key) < ($0.value, $1.key)
        }
        return used.isEmpty ? "no names" : used.map { "\($0.value) \($0.key)" }.joined(separator: ", ")
    }

    /// Formats the output of `apus certificates --state STATE --json`.
    package static func json(ofDomains certificates: [CertificateReport]) throws -> String {
        String(decoding: try JSONDocumentCodec.encode(DomainsDocument(certificates: certificates)), as: UTF8.self)
    }

    /// Formats a table of certificates.
    package static func certificates(_ certificates: [CertificateReport]) -> [String] {
        var table = TextTable([
            ("NAME", .left), ("EXPIRES IN", .left), ("NEXT ORDER IN", .left), ("ISSUER", .left), ("CHALLENGE", .left),
            ("STATE", .left),
        ])
        for certificate in certificates {
            table.add([
                certificate.domainName, certificate.secondsUntilExpiry.map(timeRemaining) ?? "-",
                certificate.secondsUntilRenewal.map(timeRemaining) ?? "-",
                certificate.issuer ?? "-", certificate.challengeType ?? "-", orderStateLabel(of: certificate),
            ])
        }
        return table.lines
    }

    private static func timeRemaining(_ seconds: Int) -> String {
        seconds < 0 ? "expired" : seconds == 0 ? "now" : formatDuration(seconds: Double(seconds))
    }

    private static func orderStateLabel(of certificate: CertificateReport) -> String {
        let inUse: String = certificate.secondsUntilExpiry ?? 0 < 0 ? "expired" : "in use"
        if let file = certificate.file { return "\(inUse): \(file)" }
        if let member = certificate.orderingMember { return "\(member) is ordering it" }
        if certificate.onDemandState == "denied" { return "in use until it expires; its renewal is denied" }
        if let error = certificate.lastError {
            if certificate.failedAttemptCount == 0 { return error }
            return
                "failed \(certificate.failedAttemptCount == 1 ? "once" : "\(certificate.failedAttemptCount) times"): \(error)"
        }
        if let state = certificate.onDemandState, state != "valid" { return state }
        return certificate.issuer == nil ? "pending" : inUse
    }
}
