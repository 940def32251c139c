/// Finds the Ingresses whose translation depends on a Service or a Secret.
struct IngressDependencyIndex: Sendable {
    /// A Service or Secret, identified by `namespace/name`.
    enum Dependency: Hashable, Sendable {
        case service(String)
        case secret(String)
    }

    /// The `namespace/name` of the Ingresses that reference each Service or Secret.
    private var dependents: [Dependency: Set<String>] = [:]
    /// How many Ingresses have routes for a wildcard or for all hosts.
    private var wildcardIngressCount = 0

    /// Whether any catch-all or wildcard routes exist.
    var hasWildcardRoutes: Bool { wildcardIngressCount > 0 }

    mutating func add(_ served: ServedIngress) {
        for subject in dependencies(of: served) { dependents[subject, default: []].insert(served.namespacedName) }
        if served.hasWildcardRoutes { wildcardIngressCount += 1 }
    }

    mutating func remove(_ served: ServedIngress) {
        for subject in dependencies(of: served) {
            dependents[subject]?.remove(served.namespacedName)
            if dependents[subject]?.isEmpty == true { dependents[subject] = nil }
        }
        if served.hasWildcardRoutes { wildcardIngressCount -= 1 }
    }

    /// The `namespace/name` of each Ingress that references any of the given Services or Secrets.
    func dependentIngresses(of subjects: some Sequence<Dependency>) -> Set<String> {
        Set(subjects).reduce(into: []) { keys, subject in keys.formUnion(dependents[subject] ?? []) }
    }

    private func dependencies(of served: ServedIngress) -> [Dependency] {
        served.serviceNames.map { .service(served.namespacedName(of: $0)) }
            + served.secretNames.map { .secret(served.namespacedName(of: $0)) }
    }
}

extension ServedIngress {
    fileprivate var hasWildcardRoutes: Bool { !isCanary && allHosts.contains { $0.isEmpty || $0.hasPrefix("*") } }
}
