extension Configuration {
    /// Reports sticky pools without a key in a keyless cluster, where nodes could not read each other's cookies.
    static func checkStickyKeys(_ section: Section, pools: [Pool], cluster: Cluster?) {
        guard cluster?.security == .insecure, let list = section.field("pools"), case .mapping(let entries) = list.value
        else { return }
        for (pool, entry) in zip(pools, entries) {
            guard let sticky = pool.sticky, sticky.keyFile == nil else { continue }
            list.report.add(
                "requires 'key_file' in an insecure cluster; run 'apus keygen' and copy the key to all nodes",
                path: DiagnosticText.keyPath(DiagnosticText.keyPath(list.path, key: entry.key), key: "sticky"),
                at: entry.keyLocation
            )
        }
    }
}
