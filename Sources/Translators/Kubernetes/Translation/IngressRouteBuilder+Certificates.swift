import ApusConfiguration
import ConfigurationReader

extension IngressRouteBuilder {
    /// Adds the certificates of the Ingress's `tls` entries, or the hosts to order certificates for.
    func addCertificates(to fragment: inout ConfigurationFragment, canOrderCertificates: Bool) {
        fragment.acmeHosts = []
        let isManaged = managedIngress.ingress.metadata.annotations?.keys.contains {
            $0.hasPrefix("cert-manager.io/") || $0 == "kubernetes.io/tls-acme"
        }
        for (host, hostInfo) in translationInputs.sharedSettingsByHost.sorted(by: { $0.key < $1.key }) {
            if managedIngress.ingress.spec.tls?.isEmpty == false, managedIngress.tlsEntry(for: host) == nil,
                !hostInfo.hostHasTLS,
                !host.isEmpty
            {
                annotations.warn("spec.tls", "does not list \(host), so ssl-redirect does not apply there")
            }
            let covering = translationInputs.tlsEntriesMatchedByCertificate[host]
            guard let tls = managedIngress.tlsEntry(for: host) ?? covering else { continue }
            if let owner = hostInfo.tlsOwnerNamespace {
                annotations.warn("spec.tls", "is not used for \(host), which the namespace \(owner) claimed first")
                continue
            }
            guard hostInfo.ingressProvidesCertificate || covering != nil, let secrets = translationInputs.secretsByName
            else {
                continue
            }
            if var certificate = tls.secretName.flatMap({ secrets[$0]?.certificate }) {
                if let index = fragment.certificates.firstIndex(where: { $0.name == certificate.name }) {
                    fragment.certificates[index].hosts.append(host)
                } else {
                    certificate.hosts = [host]
                    fragment.certificates.append(certificate)
                }
            } else if canOrderCertificates, isManaged != true, !host.hasPrefix("*") {
                fragment.acmeHosts?.append(host)
            } else if let name = tls.secretName {
                let message = "the Secret \(name) is missing or has no tls.crt and tls.key"
                annotations.warn("spec.tls", "\(message); the default certificate is served instead")
            }
        }
    }
}
