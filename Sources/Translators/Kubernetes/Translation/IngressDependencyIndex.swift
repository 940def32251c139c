/// Finds the Ingresses whose translation depends on a Service or a Secret.
struct IngressDependencyIndex: Sendable {
    /// A Service or Secret, identified by `namespace/name`.
    enum Dependency: Hashable, Sendable {
        case service(String)
        case secret(String)
    }

    /// The `namespace/name` of the Ingresses that reference each Service or Secret.
    private var ingressKeysByDependency: [Dependency: Set<String>] = [:]
    /// How many Ingresses have routes for a wildcard or for all hosts.
    private var wildcardIngressCount = 0

    /// Whether any catch-all or wildcard routes exist.
    var hasWildcardRoutes: Bool { wildcardIngressCount > 0 }

    mutating func add(_ ingress: ManagedIngress) {
        for subject in dependencies(of: ingress) {
            ingressKeysByDependency[subject, default: []].insert(ingress.namespacedName)
        }
        if ingress.hasWildcardRoutes { wildcardIngressCount += 1 }
    }

    mutating func remove(_ ingress: ManagedIngress) {
        for subject in dependencies(of: ingress) {
            ingressKeysByDependency[subject]?.remove(ingress.namespacedName)
            if ingressKeysByDependency[subject]?.isEmpty == true { ingressKeysByDependency[subject] = nil }
        }
        if ingress.hasWildcardRoutes { wildcardIngressCount -= 1 }
    }

    /// The `namespace/name` of each Ingress that references any of the given Services or Secrets.
    func dependentIngresses(of dependencies: some Sequence<Dependency>) -> Set<String> {
        Set(dependencies).reduce(into: []) { keys, subject in keys.formUnion(ingressKeysByDependency[subject] ?? []) }
    }

    private func dependencies(of ingress: ManagedIngress) -> [Dependency] {
        let serviceKeys: [String] =
            ingress.serviceNames.map { ingress.namespacedName(ofServiceOrSecret: $0) }
            + ingress.authAndMirrorServiceKeys
        return serviceKeys.map(Dependency.service)
            + ingress.secretNames.map { .secret(ingress.namespacedName(ofServiceOrSecret: $0)) }
    }
}

extension ManagedIngress {
    fileprivate var hasWildcardRoutes: Bool { !isCanary && allHosts.contains { $0.isEmpty || $0.hasPrefix("*") } }
}
