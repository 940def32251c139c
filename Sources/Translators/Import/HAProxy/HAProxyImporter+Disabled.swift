extension HAProxyImporter {
    /// Empties each `disabled` proxy, so that it has no listener and requests for it get 503, as in HAProxy.
    ///
    /// Its stick table stays, since other sections may use it.
    func omittingDisabledProxies(_ sections: [HAProxySection]) -> [HAProxySection] {
        var defaults: (latest: HAProxyLine?, named: [String: HAProxyLine]) = (nil, [:])
        return sections.map { section in
            guard ["defaults", "frontend", "backend", "listen", ""].contains(section.kind) else { return section }
            let parent: String? = section.arguments.drop { $0 != "from" }.dropFirst().first
            let inherited: HAProxyLine? =
                parent.map { defaults.named[$0] } ?? (section.kind == "defaults" ? nil : defaults.latest)
            let state: HAProxyLine? = section.lines.last { ["disabled", "enabled"].contains($0.words[0]) } ?? inherited
            var section: HAProxySection = section
            section.lines.removeAll { $0.words[0] == "disabled" }
            if section.kind == "defaults" { (defaults.latest, defaults.named[section.name]) = (state, state) }
            guard section.kind != "defaults", let state, state.words[0] == "disabled" else { return section }
            let advice: String = "is disabled, and therefore omitted"
            diagnostics.add(.notImported, "\(section.kind) \(section.name)", at: state.position, advice)
            if section.kind != "backend" { importedConfig.sourceConfigDefinesListeners = true }
            section.lines.removeAll { $0.words[0] != "stick-table" }
            section.isDisabled = true
            return section
        }
    }
}
