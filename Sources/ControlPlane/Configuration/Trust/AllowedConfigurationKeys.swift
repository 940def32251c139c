/// The configuration keys that container labels, Kubernetes objects and rollouts may set.
///
/// A key works only in the node's own file unless it is listed here or its declaration names a source. Check a
/// new key against the trust table in `docs/security.md` before you add it.
package enum AllowedConfigurationKeys {
    /// The keys of an `apus.backend.KEY` label; the address always comes from the container engine.
    package static let forBackendLabels: Set<String> =
        Set(PoolKeys.backend.filter { $0.source == .backendLabels }.map(\.name))

    /// The keys that the ingress controller's ConfigMap may set.
    static let forControllerConfigMap: Set<String> = keyPaths(
        in: "listeners: accept_proxy trusted_headers trusted_proxies"
    )

    /// The configuration keys that container labels and Kubernetes objects may set: none reads a local file, fetches a
    /// URL or affects the whole node.
    static let forTenants: Set<String> = Set(declared.filter { $0.source >= .tenants }.map(\.name))

    /// The keys that a rollout may set: none runs a program or controls the host, the cluster or the admin API.
    static let forRollouts: Set<String> = forTenants.union(forRolloutsOnly)

    private static let declared: [ConfigurationKey] = ListenerKeys.all + PoolKeys.all

    private static let forRolloutsOnly: Set<String> = keyPaths(
        in: """
            : include
            certificates: chain challenge email profile
            certificates.account: hmac_file key_id
            certificates.acme_server: ca url
            certificates.on_demand: ask
            drain: deadline notice
            maps: default exact hosts ignore_case key networks prefix regex
            resolver: servers timeout
            resolver.hold: empty failed
            resolver.interval: max min
            traces: attributes ca headers queue to
            traces.sample: header parent share
            """
    ).union(declared.filter { $0.source == .rollouts }.map(\.name))

    /// Expands lines of the form `PARENT: KEY KEY` to the paths of those keys and of their ancestors.
    private static func keyPaths(in table: String) -> Set<String> {
        var paths: Set<String> = []
        for line in table.split(separator: "\n") {
            let words = line.split(separator: " ")
            for key in words.dropFirst() {
                let components = words[0].dropLast().split(separator: ".") + [key]
                paths.formUnion(components.indices.map { components[...$0].joined(separator: ".") })
            }
        }
        return paths
    }
}
