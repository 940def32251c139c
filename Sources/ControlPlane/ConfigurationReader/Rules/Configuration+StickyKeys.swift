import ApusConfiguration

extension Configuration {
    /// Reports an error for each sticky pool without `key_file` in an insecure cluster.
    ///
    /// Such a cluster has no shared key to sign cookies with, so nodes could not verify each other's cookies.
    /// It shares no tables either, which is a warning.
    static func checkStickySessionKeyFiles(_ section: ConfigurationSection, pools: [Pool], cluster: Cluster?) {
        guard cluster?.security == .insecure, let list = section.field("pools"), case .mapping(let entries) = list.value
        else { return }
        for (pool, entry) in zip(pools, entries) {
            guard let sticky = pool.stickySessions, sticky.keyFile == nil else { continue }
            guard sticky.table == nil else {
                list.entry(pool.name)?.entry("sticky")?.entry("table")?.reportWarning(
                    "is not shared in an insecure cluster, so nodes may disagree on a key's backend; set 'cluster.key_file'"
                )
                continue
            }
            list.report.addError(
                "requires 'key_file' in an insecure cluster; run 'apus keygen' and copy the key to all nodes",
                path: DiagnosticFormatter.keyPath(
                    DiagnosticFormatter.keyPath(list.keyPath, appending: entry.key),
                    appending: "sticky"
                ),
                at: entry.keyLocation
            )
        }
    }
}
