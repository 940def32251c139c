import ApusConfiguration
import Base
import ConfigurationReader

/// Translates all served Ingresses into configuration fragments.
///
/// After a change, only the affected Ingresses are translated again.
struct IngressTranslator: Sendable {
    private struct TranslatedIngress: Sendable {
        let served: ManagedIngress
        var record: TranslatedKubernetesConfig.AddedFragmentsAndPorts
    }

    private let sourceSettings: KubernetesSourceSettings
    /// Whether references to Services and Secrets are looked up, and treated as missing if they are not found.
    private let resolvesServicesAndSecrets: Bool
    /// Returns the error in a PCRE2 regex, if any.
    private let findRegexError: @Sendable (String) -> String?
    /// Returns the names that a certificate covers, or nil if it is unusable.
    var certificateHostnames: @Sendable (InMemoryCertificate) -> [String]? = { _ in nil }
    /// Returns the time in Unix seconds at which the next CRL of a client certificate policy expires, if any.
    var nextCRLExpiry: @Sendable (ClientCertificatePolicy) -> Int? = { _ in nil }
    /// Returns the last Unix second before a certificate becomes valid or expires, if any.
    var nextValidityChange: @Sendable (InMemoryCertificate) -> Int? = { _ in nil }
    /// The Unix second after which one of an Ingress's certificates or CRLs expires or becomes valid, by `namespace/name`.
    private var tlsRevalidationTimesByIngress: [String: Int] = [:]
    private var defaultCertificateRevalidationTime: Int?
    /// The translated Ingresses by `namespace/name`.
    private var translatedIngresses: [String: TranslatedIngress] = [:]
    private var dependencyIndex = IngressDependencyIndex()
    private var listeners: [IngressRouteBuilder.Listener] = []
    private var hostIndex: IngressHostIndex
    private var globalFragmentsAndPorts = TranslatedKubernetesConfig.AddedFragmentsAndPorts()

    init(
        _ source: KubernetesSourceSettings,
        resolvesServicesAndSecrets: Bool = true,
        checkRegex: @escaping @Sendable (String) -> String?
    ) {
        (self.sourceSettings, self.resolvesServicesAndSecrets, self.findRegexError) = (
            source, resolvesServicesAndSecrets, checkRegex
        )
        hostIndex = IngressHostIndex(source: source, defaults: IngressDefaults())
    }

    /// Updates the Apus configuration for the Ingresses affected by the object `changes` since the last call.
    ///
    /// `listeners` are the listeners that get the routes.
    mutating func translate(
        _ objects: KubernetesObjects,
        after changes: KubernetesObjectChanges,
        for listeners: [IngressRouteBuilder.Listener],
        into translation: inout TranslatedKubernetesConfig
    ) {
        let hadWildcardRoutes = dependencyIndex.hasWildcardRoutes
        self.listeners = listeners
        if changes.requiresFullTranslation {
            let defaults = IngressDefaults(sourceSettings.configMap.flatMap { objects.configMaps[$0]?.data } ?? [:])
            hostIndex = hostIndex.emptied(defaults: defaults)
            for translated in translatedIngresses.values { hostIndex.add(translated.served) }
        }
        let authServiceChanged =
            hostIndex.defaults.globalAuthPort.map { changes.changedServiceKeys.contains($0.serviceKey) } ?? false
        if changes.requiresFullTranslation || authServiceChanged
            || sourceSettings.defaultCertificateSecret.map(changes.changedSecretKeys.contains) == true
        {
            let added = translateGlobalConfig(objects)
            defaultCertificateRevalidationTime = added.fragments.compactMap(\.certificateRevalidationTime).min()
            translation.replaceFragmentsAndPorts(
                &globalFragmentsAndPorts,
                with: added,
                originName: "operator",
                diagnosticOrder: .operators
            )
        }
        var stale = ingressNames(affectedBy: changes, in: objects)
        let versions = stale.flatMap { reindexIngress($0, from: objects, in: &translation) }
        if !changes.requiresFullTranslation {
            for served in versions {
                stale.formUnion(
                    hostIndex.ingressKeys(dependingOnPathsOf: served)
                        + hostIndex.ingressesSharingClientAuth(with: served)
                )
            }
        }
        stale.formUnion(hostIndex.recomputeChangedHosts())
        if dependencyIndex.hasWildcardRoutes != hadWildcardRoutes { stale = Set(translatedIngresses.keys) }
        for key in stale {
            guard var translated = translatedIngresses[key] else { continue }
            var context = hostIndex.translationInputs(
                for: translated.served,
                hasWildcardRoutes: dependencyIndex.hasWildcardRoutes
            )
            if resolvesServicesAndSecrets {
                context.resolveReferences(in: objects)
                context.matchCertificatesToHosts(using: certificateHostnames)
            }
            var added = translateIngress(from: context)
            tlsRevalidationTimesByIngress[key] = tlsRevalidationTime(of: added.fragments[0])
            added.fragments[0].certificateRevalidationTime = tlsRevalidationTimesByIngress[key]
            translation.replaceFragmentsAndPorts(
                &translated.record,
                with: added,
                originName: key,
                diagnosticOrder: .ingress(added.fragments[0].ageSortKey)
            )
            translatedIngresses[key] = translated
        }
    }

    var hostReservations: [String: HostReservation] { hostIndex.owners.reservations }

    /// Sets the time in Unix seconds and adopts reservations, if any; returns whether to translate again.
    mutating func updateHostOwners(at now: Int, adopting reservations: [String: HostReservation]?) -> Bool {
        hostIndex.updateOwners(at: now, adopting: reservations)
    }

    /// Marks each Ingress, and the default certificate, as changed if a certificate or CRL has expired or become valid.
    func addCertificateValidityChanges(at now: Int, to changes: inout KubernetesObjectChanges) {
        for (key, time) in tlsRevalidationTimesByIngress where time < now { changes.changedIngressKeys.insert(key) }
        if let key = sourceSettings.defaultCertificateSecret, let time = defaultCertificateRevalidationTime, time < now
        {
            changes.changedSecretKeys.insert(key)
        }
    }

    private func tlsRevalidationTime(of fragment: ConfigurationFragment) -> Int? {
        let crlExpiries: [Int] = Set(fragment.clientCertificatePoliciesBySNI.values).compactMap(nextCRLExpiry)
        return (crlExpiries + fragment.certificates.compactMap(nextValidityChange)).min()
    }

    /// The `namespace/name` of each Ingress that changed, or whose Services, Secrets or namespace changed.
    private func ingressNames(affectedBy changes: KubernetesObjectChanges, in objects: KubernetesObjects) -> Set<String>
    {
        guard !changes.requiresFullTranslation else {
            return Set(objects.ingresses.keys).union(translatedIngresses.keys)
        }
        let subjects =
            changes.changedServiceKeys.map(IngressDependencyIndex.Dependency.service)
            + changes.changedSecretKeys.map { .secret($0) }
        let keys = changes.changedIngressKeys.union(dependencyIndex.dependentIngresses(of: subjects))
        guard sourceSettings.namespaceSelector != nil, !changes.changedNamespaces.isEmpty else { return keys }
        return keys.union(
            objects.ingresses.filter { changes.changedNamespaces.contains($0.value.metadata.effectiveNamespace) }.keys
        )
    }

    /// Updates the lookup indexes after an Ingress has changed.
    ///
    /// Returns the Ingress's old and new versions, omitting any that Apus does not serve.
    private mutating func reindexIngress(
        _ key: String,
        from objects: KubernetesObjects,
        in translation: inout TranslatedKubernetesConfig
    )
        -> [ManagedIngress]
    {
        let former = translatedIngresses[key]
        let ingress = objects.ingresses[key].flatMap { sourceSettings.serves($0, in: objects) ? $0 : nil }
        if let former, let ingress, former.served.ingress.isSameIgnoringStatus(as: ingress) { return [former.served] }
        if let former {
            dependencyIndex.remove(former.served)
            hostIndex.remove(former.served)
        }
        let served = ingress.map(ManagedIngress.init)
        translatedIngresses[key] = served.map {
            TranslatedIngress(served: $0, record: former?.record ?? TranslatedKubernetesConfig.AddedFragmentsAndPorts())
        }
        translation.servedIngressKeys[key] = served?.namespacedName
        if let served {
            dependencyIndex.add(served)
            hostIndex.add(served)
        } else if var added = former?.record {
            tlsRevalidationTimesByIngress[key] = nil
            translation.replaceFragmentsAndPorts(
                &added,
                with: TranslatedObjectConfig(),
                originName: key,
                diagnosticOrder: .operators
            )
        }
        return [former?.served, served].compactMap(\.self)
    }

    /// Translates one Ingress.
    ///
    /// Canaries that would invalidate its routes are skipped and reported.
    private func translateIngress(from inputs: IngressTranslationInputs) -> TranslatedObjectConfig {
        let site = IngressRouteBuilder(inputs, source: sourceSettings).translate(for: listeners)
        let names = listeners.map(\.name)
        guard !inputs.canaryIngresses.isEmpty,
            let error = site.fragments[0].errors(onListeners: names, checkRegex: findRegexError).first
        else { return site }
        var alone = inputs
        alone.canaryIngresses = []
        var plain = IngressRouteBuilder(alone, source: sourceSettings).translate(for: listeners)
        guard plain.fragments[0].errors(onListeners: names, checkRegex: findRegexError).isEmpty else { return site }
        plain.diagnostics += inputs.canaryIngresses.map { canary in
            DynamicConfigDiagnostic(
                origin: canary.kindAndNamespacedName,
                keyPath: "canary",
                message: "gets no requests: \(error.userMessage)"
            )
        }
        return plain
    }

    /// Translates the ConfigMap and default certificate named in the node's configuration.
    private func translateGlobalConfig(_ objects: KubernetesObjects) -> TranslatedObjectConfig {
        var outcome = TranslatedObjectConfig()
        if let map = sourceSettings.configMap.flatMap({ objects.configMaps[$0] }) {
            let (fragment, diagnostics) = IngressDefaults.configurationFragment(
                from: map,
                listenerNames: listeners.map(\.name)
            )
            outcome = TranslatedObjectConfig(fragments: [fragment], diagnostics: diagnostics)
            if let port = hostIndex.defaults.globalAuthPort,
                let error = port.authOrMirrorServiceError(in: objects.services[port.serviceKey], using: sourceSettings)
            {
                let message = TextSanitizer.sanitize("\(error), so authentication fails", maxBytes: 768)
                outcome.diagnostics.append(
                    DynamicConfigDiagnostic(
                        origin: fragment.origin,
                        keyPath: "global-auth-url",
                        message: message,
                        isWarning: true
                    )
                )
            }
        }
        guard let key = sourceSettings.defaultCertificateSecret else { return outcome }
        let origin = "secret \(key)"
        guard let secret = objects.secrets[key], let chain = secret["tls.crt"], let own = secret["tls.key"] else {
            let message = "is missing, or has no tls.crt and tls.key; a self-signed certificate is served"
            outcome.diagnostics.append(
                DynamicConfigDiagnostic(origin: origin, keyPath: "", message: message, isWarning: true)
            )
            return outcome
        }
        var fragment = ConfigurationFragment(origin: origin, createdAtUnixSeconds: 0, settings: Settings())
        fragment.source = .kubernetes
        fragment.certificates = [
            InMemoryCertificate(name: "default \(origin)", chainPEM: chain, privateKeyPEM: own, hosts: [])
        ]
        fragment.certificateRevalidationTime = tlsRevalidationTime(of: fragment)
        outcome.fragments.append(fragment)
        return outcome
    }
}

extension KubernetesSourceSettings {
    func serves(namespace: String, in objects: KubernetesObjects) -> Bool {
        namespaceSelector == nil || objects.namespaces[namespace] != nil
    }

    /// Whether Apus serves the Ingress's class and namespace.
    func serves(_ ingress: Ingress, in objects: KubernetesObjects) -> Bool {
        guard serves(namespace: ingress.metadata.namespace ?? "", in: objects) else { return false }
        if let name = ingress.spec.ingressClassName {
            guard let ingressClass = objects.ingressClasses[name] else { return name == ingressClassName }
            let isDedicated = ingressClass.metadata.labels?[IngressClass.dedicatedClassLabelKey] == "true"
            return ingressClass.spec.controller == controllerName && (name == ingressClassName || !isDedicated)
        }
        return ingress.metadata.annotations?[IngressAnnotations.ingressClassAnnotation].map { $0 == ingressClassName }
            ?? servesIngressesWithoutClass
    }
}

extension IngressTranslationInputs {
    /// For each hostname that no `tls` entry lists, finds one of the Ingress's certificates that covers it anyway.
    fileprivate mutating func matchCertificatesToHosts(using certificateHostnames: (InMemoryCertificate) -> [String]?) {
        let unlisted = sharedSettingsByHost.filter {
            $0.value.isOldestIngressOnHost && !$0.value.hostHasTLS && !$0.key.isEmpty
        }
        .keys
        for entry in managedIngress.ingress.spec.tls ?? [] where !unlisted.isEmpty {
            let covered =
                entry.secretName.flatMap { secretsByName?[$0]?.certificate }.flatMap(certificateHostnames) ?? []
            for host in unlisted
            where covered.contains(host) || covered.contains(IngressHostIndex.wildcardHost(covering: host)) {
                tlsEntriesMatchedByCertificate[host] = tlsEntriesMatchedByCertificate[host] ?? entry
            }
        }
    }

    /// Looks up the Services and Secrets that the Ingress references; only URLs can name another namespace.
    fileprivate mutating func resolveReferences(in objects: KubernetesObjects) {
        var (services, secrets) = ([String: KubernetesService.RoutingInfo](), [String: Secret]())
        for name in ([managedIngress] + canaryIngresses).flatMap(\.serviceNames) {
            services[name] = objects.services[managedIngress.namespacedName(ofServiceOrSecret: name)]?.routingInfo
        }
        for name in managedIngress.secretNames {
            secrets[name] = objects.secrets[managedIngress.namespacedName(ofServiceOrSecret: name)]
        }
        (self.servicesByName, self.secretsByName) = (services, secrets)
        var urlServices: [String: KubernetesService] = [:]
        for key in managedIngress.authAndMirrorServiceKeys { urlServices[key] = objects.services[key] }
        authAndMirrorServicesByKey = urlServices
        // Disable a hostname while the CAs for verifying its client certificates are missing.
        for (host, hostInfo) in sharedSettingsByHost where hostInfo.ingressThatDisablesHost == nil {
            guard let auth = hostInfo.clientAuth, objects.secrets[auth.caSecretName]?["ca.crt"] == nil else { continue }
            sharedSettingsByHost[host]?.ingressThatDisablesHost = hostInfo.ingressConfiguringClientAuth
        }
    }
}
