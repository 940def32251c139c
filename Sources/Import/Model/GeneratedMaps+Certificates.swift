import ApusConfiguration

// Apus configures client certificates per listener; other proxies do so per virtual host.

extension GeneratedMaps {
    /// The name of a map that yields `SUCCESS` for clients with a certificate and `NONE` otherwise.
    ///
    /// Clients with an invalid certificate have already been rejected.
    var clientVerifyMap: String {
        registerMap(of: "${certificate_subject}", matching: ".", "SUCCESS", else: "NONE", as: "client-verify")
    }

    /// The step that denies clients without a certificate.
    func requireClientCertificate(status: Int) -> RoutingStep {
        .route(.condition(.map(clientVerifyMap), [.exact("NONE")]), .status(status))
    }
}
