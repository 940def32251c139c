/// Finds the Ingresses whose translation depends on a Service or a Secret.
struct IngressIndex: Sendable {
    /// A Service or Secret, identified by key.
    enum Dependency: Hashable, Sendable {
        case service(String)
        case secret(String)
    }

    /// The keys of the Ingresses that use each dependency.
    private var dependents: [Dependency: Set<String>] = [:]
    /// How many Ingresses have routes for a wildcard or for all hosts.
    private var widerCount = 0

    /// Whether any catch-all or wildcard routes exist.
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
    func keys(of subjects: some Sequence<Dependency>) -> Set<String> {
        Set(subjects).reduce(into: []) { keys, subject in keys.formUnion(dependents[subject] ?? []) }
    }

    private func subjects(of served: ServedIngress) -> [Dependency] {
        served.services.map { .service(served.key(of: $0)) } + served.secrets.map { .secret(served.key(of: $0)) }
    }
}

extension ServedIngress {
    fileprivate var hasWiderRoutes: Bool { !isCanary && allHosts.contains { $0.isEmpty || $0.hasPrefix("*") } }
}
