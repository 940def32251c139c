import ApusConfiguration
import ConfigurationReader

// Apus configures client certificates per listener, but other proxies do so per virtual host. A generated map lets a
// route require a certificate for only some hosts.

extension GeneratedVariableMaps {
    /// The name of a map that yields `SUCCESS` for clients with a certificate and `NONE` otherwise.
    ///
    /// Clients with an invalid certificate have already been rejected.
    var clientCertificateStatusMapName: String {
        registerMap(
            key: "${certificate_subject}",
            matching: ".",
            value: "SUCCESS",
            default: "NONE",
            preferredName: "client-verify"
        )
    }

    /// Returns a routing step that denies clients without a TLS client certificate.
    func requireClientCertificateStep(status: Int) -> RoutingTreeNode {
        .route(.condition(.map(clientCertificateStatusMapName), [.exact("NONE")]), .responding(withStatus: status))
    }
}
