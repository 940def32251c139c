import ApusConfiguration
import ConfigurationReader
import Import

/// Builds the pools for the Services of an Ingress and its canary.
extension IngressRouteBuilder {
    /// Returns the destinations of an Ingress path in match order: any canary header and cookie rules, then the default.
    func routeTargets(of path: ManagedIngress.Path) -> [Setting] {
        guard let main = addServicePool(for: path, balancingAnnotations: annotations) else {
            return [Self.unavailableResponse]
        }
        let canaries = translationInputs.canaryIngresses.lazy.compactMap { canary in
            canary.path(matching: path).map { (canary, $0) }
        }
        guard let (canary, own) = canaries.first else { return [["pool": main]] }
        let rules = IngressAnnotations(
            canary.ingress.metadata.annotations ?? [:],
            of: canary.kindAndNamespacedName,
            configMapDefaults: [:]
        )
        guard let other = addServicePool(for: own, balancingAnnotations: rules, canaryOf: main.text) else {
            return [["pool": main]]
        }
        var targets: [Setting] = []
        func add(_ matchKey: String, _ name: String, _ value: Setting, _ pool: Setting) {
            var route = Settings()
            route[["match", matchKey, name]] = value
            route["pool"] = pool
            targets.append(.mapping(route))
        }
        // Match the canary header with hyphens in place of underscores too, because the `$http_*` variable that
        // ingress-nginx reads does not distinguish them.
        let spellings = rules["canary-by-header"].map { [$0, $0.replacing("_", with: "-")] } ?? []
        for header in Set(spellings).sorted() {
            if let value = rules["canary-by-header-value"] {
                add("headers", header, ["exact": .text(value)], other)
            } else if let pattern = rules["canary-by-header-pattern"] {
                add("headers", header, ["regex": ".*?(?:\(pattern)).*"], other)
            } else {
                add("headers", header, "always", other)
                add("headers", header, "never", main)
            }
        }
        if let cookie = rules["canary-by-cookie"] {
            add("cookies", cookie, "always", other)
            add("cookies", cookie, "never", main)
        }
        let total = rules.integer(forAnnotation: "canary-weight-total", in: 1...1_000_000) ?? 100
        let weight = min(total, rules.integer(forAnnotation: "canary-weight", in: 0...1_000_000) ?? 0)
        guard weight > 0 else { return targets + [["pool": main]] }
        var split = Settings()
        split["pools"] = [["pool": main, "weight": "\(total - weight)"], ["pool": other, "weight": "\(weight)"]]
        if annotations["affinity"] == "cookie", rules["affinity-canary-behavior"] != "legacy" {
            // Use a `split_key` cookie name that clients never send. When the key is missing, Apus issues its own
            // cookie, which pins each client to the canary or the primary.
            split["split_key.cookie"] = "apus-canary"
        }
        return targets + [.mapping(split)]
    }

    /// Adds the pool for a path's backend and returns its name, or nil if the backend is not a Service.
    ///
    /// `balancingAnnotations`: The load balancing annotations, which a canary may set separately.
    /// `primaryPool`: For a canary, the pool whose Service takes over while the canary has no pods.
    private func addServicePool(
        for path: ManagedIngress.Path,
        balancingAnnotations: IngressAnnotations,
        canaryOf primaryPool: String? = nil
    )
        -> Setting?
    {
        guard let service = path.backend.service else {
            annotations.reportError("spec.rules", "the backend of \(path.text) is not a Service, so it returns 503")
            return nil
        }
        var port = servicePort(of: service)
        port.fallbackServiceKey = annotations["default-backend"].map { "\(managedIngress.namespace)/\($0)" }
        var name = Self.truncatedName(
            "\(primaryPool == nil ? "" : "canary_")\(service.name).\(service.port.text)",
            to: 64
        )
        if let primaryPool, let fallback = servicePortsByPool[primaryPool] {
            (port.fallbackServiceKey, port.fallbackPort) = (fallback.serviceKey, fallback.port)
            // A Service may be the canary of several primary Services, each of which is a different fallback and needs
            // its own pool.
            if servicePortsByPool[name] ?? port != port { name = Self.truncatedName("\(name)_\(primaryPool)", to: 64) }
        }
        guard servicePortsByPool[name] == nil else { return .text(name) }
        checkService(service)
        var pool = poolConnectionSettings
        if usesBackendTLS { tlsPoolNames.append(name) }
        pool.addMissingEntries(from: Self.balancingSettings(from: balancingAnnotations))
        pool["sticky"] = stickySetting(
            from: balancingAnnotations["affinity"] == nil ? annotations : balancingAnnotations,
            for: service
        )
        pools[[name]] = .mapping(pool)
        servicePortsByPool[name] = port
        return .text(name)
    }

    /// Returns the Service port that an Ingress backend refers to, by its `port` or, as in ingress-nginx, its `targetPort`.
    func servicePort(of backend: Ingress.Service) -> ServicePort {
        var port = backend.port
        if let service = translationInputs.servicesByName?[backend.name], let number = port.number {
            port.number = service.ingressBackendPort(backend.port)?.port ?? number
        }
        return ServicePort(
            serviceKey: "\(managedIngress.namespace)/\(backend.name)",
            port: port,
            usesClusterIP: annotations.bool(forAnnotation: "service-upstream") == true
        )
    }

    /// Reports a backend Service that is missing, lacks the port, or points to a disallowed external host.
    func checkService(_ serviceReference: Ingress.Service) {
        guard let services = translationInputs.servicesByName else { return }
        let subject = "service \(serviceReference.name)"
        guard let service = services[serviceReference.name] else {
            return annotations.warn(subject, "is not in this namespace, so its requests get 503")
        }
        if let host = service.externalNameHost {
            guard !sourceSettings.allowsExternalHost(host) else { return }
            annotations.reportError(subject, "points to \(host), which the operator has not added to external_hosts")
        } else if service.port(servicePort(of: serviceReference).port) == nil {
            annotations.warn(subject, "has no port \(serviceReference.port.text), so its requests get 503")
        }
    }

    /// Reports an unusable Service behind the pool for an auth or mirror URL.
    func checkAuthOrMirrorService(ofPool name: String, annotation: String, consequence: String) {
        guard let services = translationInputs.authAndMirrorServicesByKey, let port = servicePortsByPool[name],
            let error = port.authOrMirrorServiceError(in: services[port.serviceKey], using: sourceSettings)
        else { return }
        annotations.warn(annotation, "\(error), so \(consequence)")
    }

    /// Adds the pool for an auth or mirror service.
    ///
    /// Returns nil if the host is not permitted.
    ///
    /// `isFromConfigMap`: Whether the URL comes from the ConfigMap, which may name any host.
    func addPool(_ name: String, at url: ServiceURL, isFromConfigMap: Bool = false) -> Setting? {
        let isAllowed = isFromConfigMap || sourceSettings.allowsExternalHost(url.host)
        var pool = Settings()
        // Like ingress-nginx, do not verify the certificate of the auth or mirror service.
        if url.isHTTPS { pool["tls.verify"] = "false" }
        let allowsOtherNamespace = isFromConfigMap || isAllowed && url.isInClusterDomain
        if let service = url.service, allowsOtherNamespace || service.namespace == managedIngress.namespace {
            servicePortsByPool[name] = url.servicePort
        } else if isAllowed, NameSyntax.isDomain(url.host) {
            pool["backends"] = ["\(url.host):\(url.port)"]
        } else {
            return nil
        }
        pools[[name]] = .mapping(pool)
        return .text(name)
    }

    // MARK: Settings of pools

    /// The pool's timeout, retry, protocol and TLS settings.
    private var poolConnectionSettings: Settings {
        var pool = Settings()
        pool["timeouts.connect"] = timeoutSetting(fromAnnotation: "proxy-connect-timeout") ?? "5s"
        let read =
            annotations.integer(forAnnotation: "proxy-read-timeout", in: 1...1 << 31).map { min($0, 86_400) } ?? 60
        let send =
            annotations.integer(forAnnotation: "proxy-send-timeout", in: 1...1 << 31).map { min($0, 86_400) } ?? 60
        pool["timeouts.response"] = "\(read)s"
        pool["timeouts.idle"] = "\(max(read, send))s"
        if max(read, send) > 3_600 { pool["timeouts.tunnel"] = "\(max(read, send))s" }
        if annotations["proxy-request-buffering"] == "on" { pool["request_buffering"] = "true" }
        pool["retries"] = retriesSetting
        if backendProtocol.hasPrefix("GRPC") { pool["protocol"] = "h2" }
        if usesBackendTLS {
            pool["tls.verify"] = verifiesBackendCertificates ? "true" : "false"
            pool["tls.server_name"] = annotations["proxy-ssl-name"].flatMap {
                NameSyntax.isDomain($0) ? .text($0) : nil
            }
            if annotations["proxy-ssl-protocols"] == "TLSv1.3" { pool["tls.minimum_version"] = "1.3" }
        }
        return pool
    }

    private var backendProtocol: String { annotations["backend-protocol"]?.uppercased() ?? "HTTP" }
    private var usesBackendTLS: Bool { ["HTTPS", "GRPCS"].contains(backendProtocol) }
    private var verifiesBackendCertificates: Bool { annotations["proxy-ssl-verify"] == "on" }

    /// The client certificate and CAs from `proxy-ssl-secret`, if any.
    var backendTLSCredentials: InMemoryBackendTLSMaterial? {
        guard let secret = annotations["proxy-ssl-secret"].flatMap({ translationInputs.secretsByName?[$0] }) else {
            return nil
        }
        var trust = InMemoryBackendTLSMaterial(name: "secret \(secret.metadata.namespacedName)")
        trust.clientCertificate = secret.certificate
        if verifiesBackendCertificates {
            trust.caCertificates = secret["ca.crt"] ?? []
            trust.verifyDepth = annotations.integer(forAnnotation: "proxy-ssl-verify-depth", in: 0...100) ?? 1
        }
        return trust
    }

    /// Reports unsupported backend protocols and incomplete backend TLS settings.
    func checkBackendProtocol() {
        if ["FCGI", "AJP"].contains(backendProtocol) {
            annotations.reportErrorAndDisableRoutes(
                "backend-protocol",
                "only HTTP and gRPC are supported; put a web server in front of the backend"
            )
        } else if !usesBackendTLS, !["HTTP", "GRPC"].contains(backendProtocol) {
            annotations.warn("backend-protocol", "is treated as HTTP; use HTTP, HTTPS, GRPC or GRPCS")
        }
        guard usesBackendTLS else {
            if verifiesBackendCertificates {
                annotations.reportErrorAndDisableRoutes("proxy-ssl-verify", "needs TLS; set backend-protocol to HTTPS")
            }
            return
        }
        if let name = annotations["proxy-ssl-secret"] {
            guard checkSecretNamespace(name, annotation: "proxy-ssl-secret"), translationInputs.secretsByName != nil,
                backendTLSCredentials == nil
            else {
                return
            }
            annotations.reportErrorAndDisableRoutes("proxy-ssl-secret", "the Secret is missing; create it")
        } else if verifiesBackendCertificates {
            annotations.reportErrorAndDisableRoutes(
                "proxy-ssl-verify",
                "has no CA; name a Secret with ca.crt in proxy-ssl-secret"
            )
        }
    }

    private func timeoutSetting(fromAnnotation name: String) -> Setting? {
        annotations.integer(forAnnotation: name, in: 1...1 << 31).map { "\(min($0, 86_400))s" }
    }

    private var retriesSetting: Setting? {
        let reasons = annotations["proxy-next-upstream"]?.split(separator: " ") ?? []
        let tries = annotations.integer(forAnnotation: "proxy-next-upstream-tries", in: 0...1 << 31)
        if reasons == ["off"] || tries == 1 { return "off" }
        var retries = Settings()
        // In `proxy-next-upstream-tries`, 0 means unlimited, so use the Apus maximum of 5.
        retries["attempts"] = tries.map { "\($0 == 0 ? 5 : min($0, 5))" }
        let statuses = reasons.filter { $0.hasPrefix("http_") }.map { Setting.text(String($0.dropFirst(5))) }
        if !statuses.isEmpty { retries["on"] = .list(["connect_failure", "reset"] + statuses) }
        if reasons.contains("non_idempotent") { retries["non_idempotent"] = "true" }
        return retries.isEmpty ? nil : .mapping(retries)
    }

    /// The balancing algorithm: cluster-wide least connections, unless annotations override it.
    private static func balancingSettings(from balancingAnnotations: IngressAnnotations) -> Settings {
        var pool = Settings()
        pool["algorithm"] = balancingAnnotations["load-balance"] == "round_robin" ? "round_robin" : "least_connections"
        if let key = balancingAnnotations.parseAnnotation(
            "upstream-hash-by",
            expecting: "variables such as $request_uri",
            NginxSnippetTranslator.hashKeyTemplate
        ) {
            (pool["algorithm"], pool["hash_key"]) = ("consistent_hash", .text(key))
        }
        return pool
    }

    private func stickySetting(from balancingAnnotations: IngressAnnotations, for service: Ingress.Service) -> Setting?
    {
        guard
            balancingAnnotations.parseAnnotation("affinity", expecting: "cookie", { $0 == "cookie" ? $0 : nil }) != nil
        else { return nil }
        let own = Set(managedIngress.paths.filter { $0.backend.service == service }.map(\.text))
        let path = own.count == 1 && !managedIngress.enablesRegexPaths ? own.first : nil
        var cookie = Settings()
        cookie["path"] = .text(balancingAnnotations["session-cookie-path"] ?? path ?? "/")
        // Default to ingress-nginx's sticky cookie name only if the cookie can be scoped to the Service's single path.
        // Otherwise let Apus generate a name, so that two Services do not overwrite each other's cookies.
        cookie["name"] = (balancingAnnotations["session-cookie-name"] ?? path.map { _ in "INGRESSCOOKIE" }).map(
            Setting.text
        )
        cookie["domain"] = balancingAnnotations["session-cookie-domain"].map { .text(String($0.trimmingPrefix("."))) }
        cookie["same_site"] = balancingAnnotations["session-cookie-samesite"].map { .text($0.lowercased()) } ?? "off"
        if balancingAnnotations.bool(forAnnotation: "session-cookie-secure") == true { cookie["secure"] = "true" }
        let age = ["session-cookie-max-age", "session-cookie-expires"].lazy
            .compactMap { balancingAnnotations.integer(forAnnotation: $0, in: 1...1 << 31) }.first
        cookie["ttl"] = age.map { "\(min($0, 365 * 86_400))s" }
        return ["cookie": .mapping(cookie)]
    }
}
