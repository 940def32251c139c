import ApusConfiguration
import ConfigurationReader

/// Translates the annotations that change a host's TLS handshake.
extension IngressRouteBuilder {
    /// Adds client certificate verification for `auth-tls-secret`, or disables the Ingress's routes if it cannot be
    /// enforced.
    func addClientCertificatePolicies(on listeners: [Listener]) {
        if translationInputs.sharedSettingsByHost.values.contains(where: { $0.clientAuth != nil }),
            annotations["auth-url"] != nil
        {
            annotations.warn("auth-url", "the auth service gets no ssl-client-* headers")
        }
        let key = "auth-tls-secret"
        guard let name = annotations[key],
            let auth = IngressClientCertificateAuth(annotations, namespace: managedIngress.namespace)
        else {
            if annotations["auth-tls-match-cn"] != nil {
                annotations.warn("auth-tls-match-cn", "has no effect: the Ingress does not verify client certificates")
            }
            return
        }
        guard checkSecretNamespace(name, annotation: key) else { return }
        guard auth.isEnforceable else {
            return annotations.reportErrorAndDisableRoutes(
                "auth-tls-verify-client",
                "optional_no_ca is not supported; use 'on' or 'optional'"
            )
        }
        guard !listeners.contains(where: \.verifiesClientCertificates) else {
            return annotations.reportErrorAndDisableRoutes(
                key,
                "conflicts with the listener's client_certificates; remove one"
            )
        }
        if annotations["auth-tls-error-page"] != nil {
            annotations.warn("auth-tls-error-page", "is not shown for invalid certificates, which fail the handshake")
        }
        let secret = translationInputs.secretsByName?[name]
        var trust = InMemoryBackendTLSMaterial(name: auth.policyName)
        (trust.caCertificates, trust.verifyDepth) = (secret?["ca.crt"], auth.verifyDepth)
        guard translationInputs.secretsByName == nil || trust.caCertificates != nil else {
            return annotations.reportErrorAndDisableRoutes(key, "the Secret is missing or has no ca.crt; create it")
        }
        for (host, hostInfo) in translationInputs.sharedSettingsByHost.sorted(by: { $0.key < $1.key }) {
            if host.isEmpty {
                annotations.reportErrorAndDisableRoutes(
                    key,
                    "cannot apply to a rule without a host; add a host to each rule"
                )
            } else if hostInfo.clientAuth != auth {
                annotations.reportErrorAndDisableRoutes(
                    key,
                    "an older Ingress controls TLS for \(host); use the same auth-tls annotations"
                )
            } else if hostInfo.ingressConfiguringClientAuth == managedIngress.namespacedName {
                clientCertificatePoliciesByHost[host] = ClientCertificatePolicy(trust: trust, crl: secret?["ca.crl"])
            }
        }
    }

    /// Adds the pools for `ssl-passthrough`, or disables the routes if passthrough would bypass other rules.
    func addPassthroughPools(on listeners: [Listener], access: IngressAccessRules) {
        let key = "ssl-passthrough"
        let isRestricted =
            !access.authSettings.isEmpty || !access.allowedNetworks.isEmpty || !access.deniedNetworks.isEmpty
            || listeners.contains { $0.verifiesClientCertificates || $0.authenticatesRequests }
        for host in managedIngress.hosts {
            guard let hostInfo = translationInputs.sharedSettingsByHost[host] else { continue }
            guard hostInfo.tlsPassthroughIngressKey == managedIngress.namespacedName else {
                if let other = hostInfo.tlsPassthroughIngressKey {
                    annotations.warn(
                        "spec.rules",
                        "HTTPS for \(host) bypasses this Ingress because \(other) has \(key)"
                    )
                } else if managedIngress.passesTLSThrough {
                    annotations.reportErrorAndDisableRoutes(
                        key,
                        "another namespace controls TLS for \(host); remove the annotation"
                    )
                }
                continue
            }
            guard !isRestricted, hostInfo.clientAuth == nil, hostInfo.ingressThatDisablesHost == nil else {
                return annotations.reportErrorAndDisableRoutes(
                    key,
                    "would bypass the Ingress's access rules; remove them, or use backend-protocol instead"
                )
            }
            guard !listeners.contains(where: { $0.hasConfigFileRoutes(for: host) }) else {
                return annotations.reportErrorAndDisableRoutes(
                    key,
                    "would bypass the routes for \(host) in apus.yaml; use another host"
                )
            }
            let backend =
                managedIngress.paths.first { $0.host == host && $0.text == "/" }?.backend
                ?? managedIngress.ingress.spec.defaultBackend
            guard NameSyntax.isDomain(host), let service = backend?.service else {
                return annotations.reportErrorAndDisableRoutes(
                    key,
                    "needs an exact host and a Service for the path /; correct the rules"
                )
            }
            if !access.rateLimitSettings.isEmpty {
                annotations.warn(key, "rate and connection limits apply only to plain HTTP, not to TLS passthrough")
            }
            let name = Self.truncatedName("passthrough_\(service.name).\(service.port.text)", to: 64)
            checkService(service)
            pools[[name]] = ["algorithm": "least_connections"]
            (servicePortsByPool[name], passthroughPoolsByHost[host]) = (servicePort(of: service), name)
        }
    }
}

extension IngressRouteBuilder.Listener {
    fileprivate func hasConfigFileRoutes(for host: String) -> Bool {
        configFileRouteHosts.contains { pattern in
            switch pattern {
            case .exact(let name): name == host
            case .wildcard(let suffix): host.hasSuffix("." + suffix)
            }
        }
    }
}
