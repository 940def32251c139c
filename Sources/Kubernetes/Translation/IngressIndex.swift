/// Finds the Ingresses whose translation depends on a host, a Service or a Secret.
struct IngressIndex: Sendable {
    enum Subject: Hashable, Sendable {
        /// A host that an Ingress has a rule or an alias for.
        case ownHost(String)
        /// Another host whose Ingresses matter to it: the wildcard above one of its own, or that of its authentication.
        case otherHost(String)
        /// By their keys.
        case service(String)
        case secret(String)
    }

    /// Keys of Ingresses.
    private var dependents: [Subject: Set<String>] = [:]
    /// How many Ingresses have routes for a wildcard or for all hosts.
    private var widerCount = 0
    private let defaults: IngressDefaults

    init(defaults: IngressDefaults = IngressDefaults()) { self.defaults = defaults }

    /// See ``IngressSurroundings/hasWiderRoutes``.
    var hasWiderRoutes: Bool { widerCount > 0 }

    mutating func add(_ served: ServedIngress) {
        for subject in subjects(of: served) { dependents[subject, default: []].insert(served.key) }
        if served.hasWiderRoutes { widerCount += 1 }
    }

    mutating func remove(_ served: ServedIngress) {
        for subject in subjects(of: served) {
            dependents[subject]?.remove(served.key)
            if dependents[subject]?.isEmpty == true { dependents[subject] = nil }
        }
        if served.hasWiderRoutes { widerCount -= 1 }
    }

    /// Keys of the Ingresses that depend on any of these.
    func keys(of subjects: some Sequence<Subject>) -> Set<String> {
        Set(subjects).reduce(into: []) { keys, subject in keys.formUnion(dependents[subject] ?? []) }
    }

    /// The hosts, besides its own, whose Ingresses matter to one.
    func otherHosts(of served: ServedIngress) -> [String] {
        let asked = served.authService(defaults: defaults).map { [$0.isOwnHost ? served.hosts[0] : $0.host] } ?? []
        return asked + (served.allHosts + asked).map(HostBook.wildcard(above:))
    }

    private func subjects(of served: ServedIngress) -> [Subject] {
        served.allHosts.map(Subject.ownHost) + otherHosts(of: served).map(Subject.otherHost)
            + served.services.map { .service(served.key(of: $0)) } + served.secrets.map { .secret(served.key(of: $0)) }
    }
}

extension ServedIngress {
    fileprivate var hasWiderRoutes: Bool { !isCanary && allHosts.contains { $0.isEmpty || $0.hasPrefix("*") } }
}
