import ApusConfiguration

/// Translates all served Ingresses into configuration fragments.
///
/// After a change, only the affected Ingresses are translated again.
struct IngressTranslator: Sendable {
    private struct Translated: Sendable {
        let served: ServedIngress
        var added: KubernetesTranslation.Receipt
    }

    private let source: KubernetesSource
    /// Whether Services and Secrets are available, so that an unknown one counts as missing.
    private let knowsAll: Bool
    /// Returns the error in a PCRE2 regex, if any.
    private let checkRegex: @Sendable (String) -> String?
    /// The translated Ingresses by key.
    private var known: [String: Translated] = [:]
    private var index = IngressIndex()
    private var listeners: [IngressRouteBuilder.Listener] = []
    private var book: IngressHostIndex
    private var ofOperator = KubernetesTranslation.Receipt()

    init(_ source: KubernetesSource, knowsAll: Bool = true, checkRegex: @escaping @Sendable (String) -> String?) {
        (self.source, self.knowsAll, self.checkRegex) = (source, knowsAll, checkRegex)
        book = IngressHostIndex(source: source, defaults: IngressDefaults())
    }

    /// Updates the translation.
    ///
    /// `changes`: The changes since the last call. `listeners`: The listeners that get the routes.
    mutating func translate(
        _ objects: KubernetesObjects,
        after changes: ObjectChanges,
        for listeners: [IngressRouteBuilder.Listener],
        into translation: inout KubernetesTranslation
    ) {
        let hadWiderRoutes = index.hasWiderRoutes
        self.listeners = listeners
        if changes.concernAll {
            let defaults = IngressDefaults(source.configMap.flatMap { objects.configMaps[$0]?.data } ?? [:])
            book = IngressHostIndex(source: source, defaults: defaults)
            for translated in known.values { book.add(translated.served) }
        }
        if changes.concernAll || source.defaultCertificate.map(changes.secrets.contains) == true {
            let added = operatorsParts(objects)
            translation.replace(&ofOperator, by: added, named: "operator", rank: .operators)
        }
        var stale = keys(concernedBy: changes, in: objects)
        let versions = stale.flatMap { update($0, from: objects, in: &translation) }
        if !changes.concernAll { for served in versions { stale.formUnion(book.neighbours(of: served)) } }
        stale.formUnion(book.settle())
        if index.hasWiderRoutes != hadWiderRoutes { stale = Set(known.keys) }
        for key in stale {
            guard var translated = known[key] else { continue }
            var surroundings = book.surroundings(of: translated.served, hasWiderRoutes: index.hasWiderRoutes)
            if knowsAll { surroundings.lookUp(in: objects) }
            let added = site(of: surroundings)
            translation.replace(&translated.added, by: added, named: key, rank: .ingress(added.parts[0].age))
            known[key] = translated
        }
    }

    /// Keys of the Ingresses that have changed, or whose Services, Secrets or namespaces have.
    private func keys(concernedBy changes: ObjectChanges, in objects: KubernetesObjects) -> Set<String> {
        guard !changes.concernAll else { return Set(objects.ingresses.keys).union(known.keys) }
        let subjects = changes.services.map(IngressIndex.Dependency.service) + changes.secrets.map { .secret($0) }
        let keys = changes.ingresses.union(index.keys(of: subjects))
        guard source.namespaceSelector != nil, !changes.namespaces.isEmpty else { return keys }
        return keys.union(objects.ingresses.filter { changes.namespaces.contains($0.value.metadata.home) }.keys)
    }

    /// Updates the indexes for an Ingress.
    ///
    /// Returns its old and new versions, if served.
    private mutating func update(_ key: String, from objects: KubernetesObjects, in translation: inout KubernetesTranslation)
        -> [ServedIngress]
    {
        let former = known[key]
        let ingress = objects.ingresses[key].flatMap { source.serves($0, in: objects) ? $0 : nil }
        if let former, let ingress, former.served.ingress.isSame(as: ingress) { return [former.served] }
        if let former {
            index.remove(former.served)
            book.remove(former.served)
        }
        let served = ingress.map(ServedIngress.init)
        known[key] = served.map { Translated(served: $0, added: former?.added ?? KubernetesTranslation.Receipt()) }
        translation.served[key] = served?.key
        if let served {
            index.add(served)
            book.add(served)
        } else if var added = former?.added {
            translation.replace(&added, by: TranslatedConfig(), named: key, rank: .operators)
        }
        return [former?.served, served].compactMap(\.self)
    }

    /// Translates one Ingress.
    ///
    /// Canaries that would invalidate its routes are skipped and reported.
    private func site(of surroundings: IngressContext) -> TranslatedConfig {
        let site = IngressRouteBuilder(surroundings, source: source).translate(for: listeners)
        let names = listeners.map(\.name)
        guard !surroundings.canaries.isEmpty,
            let error = site.parts[0].errors(onListeners: names, checkRegex: checkRegex).first
        else { return site }
        var alone = surroundings
        alone.canaries = []
        var plain = IngressRouteBuilder(alone, source: source).translate(for: listeners)
        guard plain.parts[0].errors(onListeners: names, checkRegex: checkRegex).isEmpty else { return site }
        plain.faults += surroundings.canaries.map { canary in
            FragmentError(origin: canary.origin, path: "canary", message: "gets no requests: \(error.textForAuthor)")
        }
        return plain
    }

    /// Translates the ConfigMap and default certificate named in the node's configuration.
    private func operatorsParts(_ objects: KubernetesObjects) -> TranslatedConfig {
        var outcome = TranslatedConfig()
        if let map = source.configMap.flatMap({ objects.configMaps[$0] }) {
            let (part, faults) = IngressDefaults.part(of: map, listeners: listeners.map(\.name))
            outcome = TranslatedConfig(parts: [part], faults: faults)
        }
        guard let key = source.defaultCertificate else { return outcome }
        let origin = "secret \(key)"
        guard let secret = objects.secrets[key], let chain = secret["tls.crt"], let own = secret["tls.key"] else {
            let message = "is missing, or has no tls.crt and tls.key; a self-signed certificate is served"
            outcome.faults.append(FragmentError(origin: origin, path: "", message: message, isWarning: true))
            return outcome
        }
        var part = ConfigurationFragment(origin: origin, created: 0, settings: Settings())
        part.source = .kubernetes
        part.certificates = [SuppliedCertificate(name: "default \(origin)", chain: chain, key: own, hosts: [])]
        outcome.parts.append(part)
        return outcome
    }
}

extension KubernetesSource {
    func serves(namespace: String, in objects: KubernetesObjects) -> Bool {
        namespaceSelector == nil || objects.namespaces[namespace] != nil
    }

    /// Whether Apus serves the Ingress's class and namespace.
    fileprivate func serves(_ ingress: Ingress, in objects: KubernetesObjects) -> Bool {
        guard serves(namespace: ingress.metadata.namespace ?? "", in: objects) else { return false }
        if let name = ingress.spec.ingressClassName {
            guard let ingressClass = objects.classes[name] else { return name == className }
            let isDedicated = ingressClass.metadata.labels?[IngressClass.dedicatedLabel] == "true"
            return ingressClass.spec.controller == controller && (name == className || !isDedicated)
        }
        return ingress.metadata.annotations?[IngressAnnotations.classKey].map { $0 == className } ?? servesClassless
    }
}

extension IngressContext {
    /// Finds the Services and Secrets that the Ingress refers to, in its own namespace alone.
    fileprivate mutating func lookUp(in objects: KubernetesObjects) {
        var (services, secrets) = ([String: ServiceObject.Summary](), [String: Secret]())
        for name in ([served] + canaries).flatMap(\.services) {
            services[name] = objects.services[served.key(of: name)]?.offer
        }
        for name in served.secrets { secrets[name] = objects.secrets[served.key(of: name)] }
        (self.services, self.secrets) = (services, secrets)
    }
}
