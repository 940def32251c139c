extension ReportFormatter {
    /// Formats the output of `apus certificates`.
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
        if let member = certificate.orderingMember { return "\(member) is ordering it" }
        if let error = certificate.lastError {
            return
                "failed \(certificate.failedAttemptCount == 1 ? "once" : "\(certificate.failedAttemptCount) times"): \(error)"
        }
        return certificate.issuer == nil ? "pending" : "in use"
    }
}
