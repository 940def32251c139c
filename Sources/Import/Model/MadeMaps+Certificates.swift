import ApusConfiguration

// A listener has one setting for the certificates of clients, where other programs have one for each site.

extension MadeMaps {
    /// The name of a map that has `SUCCESS` for clients with a certificate, and `NONE` for all others.
    ///
    /// Whoever has a certificate that does not count is turned away before.
    var verification: String {
        name(of: "${certificate_subject}", matching: ".", "SUCCESS", else: "NONE", as: "client-verify")
    }

    /// The step that refuses clients without a certificate.
    func refusingWithoutCertificate(status: Int) -> Step {
        .route(.condition(.map(verification), [.exact("NONE")]), .status(status))
    }
}
