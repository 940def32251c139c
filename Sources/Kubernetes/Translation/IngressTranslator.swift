import ApusConfiguration

/// Makes parts of the configuration of all Ingresses that are served.
///
/// It remembers what each was made of, and translates only those again of which something has changed.
struct IngressTranslator: Sendable {
    /// What all objects add.
    struct Outcome: Sendable {
        var state = SourceState()
        /// What the pools need the backends of.
        var ports: Set<ServicePort> = []
        /// Keys of the Ingresses that are served.
        var served: [String] = []
        /// The statuses of the objects of Gateway API, and the changes of the Gateways' Services.
        var writes: [any PendingWrite] = []
    }

    /// An Ingress as it was translated; an object, so that the tables of two translations have it in common.
    private final class Translated: Sendable {
        let surroundings: IngressSurroundings
        let site: IngressSite.Outcome

        init(_ surroundings: IngressSurroundings, _ site: IngressSite.Outcome) {
            (self.surroundings, self.site) = (surroundings, site)
        }
    }

    private let source: KubernetesSource
    /// Whether Services and Secrets are known, so that one that is not there is missing.
    private let knowsAll: Bool
    /// Gives what is wrong with a PCRE2 expression.
    private let checkRegex: @Sendable (String) -> String?
    /// By key.
    private var known: [String: Translated] = [:]
    private var listeners: [IngressSite.Listener] = []

    init(_ source: KubernetesSource, knowsAll: Bool = true, checkRegex: @escaping @Sendable (String) -> String?) {
        (self.source, self.knowsAll, self.checkRegex) = (source, knowsAll, checkRegex)
    }

    /// `listeners`: Those that get the routes.
    mutating func translate(_ objects: KnownObjects, for listeners: [IngressSite.Listener]) -> Outcome {
        let remembered = known
        let reusable = listeners == self.listeners ? remembered : [:]
        (known, self.listeners) = (Dictionary(minimumCapacity: remembered.count), listeners)
        let all = objects.ingresses.lazy.filter { [source] in source.serves($0.value, in: objects) }
            .map { key, ingress in
                remembered[key].flatMap {
                    $0.surroundings.served.ingress.isSame(as: ingress) ? $0.surroundings.served : nil
                }
                    ?? ServedIngress(ingress)
            }
        let book = HostBook(Array(all), source: source)
        var outcome = operatorsParts(objects)
        let defaults = IngressDefaults(source.configMap.flatMap { objects.configMaps[$0]?.data } ?? [:])
        outcome.state.parts.reserveCapacity(outcome.state.parts.count + book.ingresses.count)
        for served in book.ingresses {
            var surroundings = book.surroundings(of: served, defaults: defaults)
            if knowsAll { surroundings.lookUp(in: objects) }
            let translated =
                reusable[served.key].flatMap { $0.surroundings == surroundings ? $0 : nil }
                ?? Translated(surroundings, self.site(of: surroundings))
            known[served.key] = translated
            let site = translated.site
            outcome.state.parts.append(site.part)
            outcome.state.faults += site.faults
            outcome.ports.formUnion(site.ports)
            outcome.served.append(served.key)
        }
        return outcome
    }

    /// Translates one Ingress; canaries that would close its routes are left out, and told so.
    private func site(of surroundings: IngressSurroundings) -> IngressSite.Outcome {
        let site = IngressSite(surroundings, source: source).translate(for: listeners)
        let names = listeners.map(\.name)
        guard !surroundings.canaries.isEmpty,
            let error = site.part.errors(onListeners: names, checkRegex: checkRegex).first
        else { return site }
        var alone = surroundings
        alone.canaries = []
        var plain = IngressSite(alone, source: source).translate(for: listeners)
        guard plain.part.errors(onListeners: names, checkRegex: checkRegex).isEmpty else { return site }
        plain.faults += surroundings.canaries.map { canary in
            PartFault(origin: canary.origin, path: "canary", message: "gets no requests: \(error.textForAuthor)")
        }
        return plain
    }

    /// What the objects add that the node's own configuration names.
    private func operatorsParts(_ objects: KnownObjects) -> Outcome {
        var outcome = Outcome()
        if let map = source.configMap.flatMap({ objects.configMaps[$0] }) {
            let (part, faults) = IngressDefaults.part(of: map, listeners: listeners.map(\.name))
            outcome.state = SourceState(parts: [part], faults: faults)
        }
        guard let key = source.defaultCertificate else { return outcome }
        let origin = "secret \(key)"
        guard let secret = objects.secrets[key], let chain = secret["tls.crt"], let own = secret["tls.key"] else {
            let message = "is missing, or has no tls.crt and tls.key; a certificate of the node's own is shown"
            outcome.state.faults.append(PartFault(origin: origin, path: "", message: message, isWarning: true))
            return outcome
        }
        var part = ConfigurationPart(origin: origin, created: 0, settings: Settings())
        part.source = .kubernetes
        part.certificates = [SuppliedCertificate(name: "default \(origin)", chain: chain, key: own, hosts: [])]
        outcome.state.parts.append(part)
        return outcome
    }
}

extension KubernetesSource {
    func serves(namespace: String, in objects: KnownObjects) -> Bool {
        namespaceSelector == nil || objects.namespaces[namespace] != nil
    }

    /// Whether an Ingress is of the class and in a namespace that are served.
    fileprivate func serves(_ ingress: Ingress, in objects: KnownObjects) -> Bool {
        guard serves(namespace: ingress.metadata.namespace ?? "", in: objects) else { return false }
        if let name = ingress.spec.ingressClassName {
            return objects.classes[name].map { $0.spec.controller == controller } ?? (name == className)
        }
        return ingress.metadata.annotations?[IngressAnnotations.classKey].map { $0 == className } ?? servesClassless
    }
}

extension IngressSurroundings {
    /// Finds the Services and Secrets that the Ingress refers to, in its own namespace alone.
    fileprivate mutating func lookUp(in objects: KnownObjects) {
        var (services, secrets) = ([String: ServiceObject.Offer](), [String: Secret]())
        let own = [served.ingress.spec.defaultBackend].compactMap(\.self)
        for backend in own + ([served] + canaries).flatMap({ $0.paths.map(\.backend) }) {
            guard let name = backend.service?.name else { continue }
            services[name] = objects.services["\(served.namespace)/\(name)"]?.offer
        }
        for name in served.secrets {
            secrets[name] =
                objects.secrets[name.hasPrefix(served.namespace + "/") ? name : "\(served.namespace)/\(name)"]
        }
        (self.services, self.secrets) = (services, secrets)
    }
}
