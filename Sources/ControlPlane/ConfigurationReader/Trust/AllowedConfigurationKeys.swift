/// The configuration keys that container labels, Kubernetes objects and rollouts may set.
///
/// A key works only in the node's own file unless its declaration names a source. Check a key against the trust table
/// in `docs/security.md` before you open it.
package enum AllowedConfigurationKeys {
    /// The keys of an `apus.backend.KEY` label; the address always comes from the container engine.
    package static let forBackendLabels: Set<String> =
        Set(PoolKeys.backend.filter { $0.source == .backendLabels }.map(\.name))

    /// The keys that the ingress controller's ConfigMap may set.
    static let forControllerConfigMap: Set<String> = [
        "listeners", "listeners.accept_proxy", "listeners.trusted_headers", "listeners.trusted_proxies",
    ]

    /// The configuration keys that container labels and Kubernetes objects may set: none reads a local file, fetches a
    /// URL or affects the whole node.
    static let forTenants: Set<String> = paths(openTo: .tenants)

    /// The keys that a rollout may set: none runs a program or controls the host, the cluster or the admin API.
    static let forRollouts: Set<String> = paths(openTo: .rollouts)

    private static func paths(openTo source: ConfigurationKey.Source) -> Set<String> {
        Set(TopLevelKeys.all.filter { $0.source >= source }.map(\.name))
    }
}
