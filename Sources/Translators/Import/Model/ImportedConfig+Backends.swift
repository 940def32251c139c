import ConfigurationReader

extension ImportedConfig.Pool {
    /// Sets the backends, and merges those with the same address, which Apus would reject.
    mutating func setBackends(
        _ servers: [(Setting, ImportedRoute.SourceDirective)],
        _ diagnostics: ImportDiagnosticCollector
    ) {
        var backends: [Setting] = []
        var indicesByAddress: [String: Int] = [:]
        for (backend, origin) in servers {
            let address: String? = backend.text ?? backend.settings["address"]?.text
            guard let address, let index = indicesByAddress[address] else {
                if let address { indicesByAddress[address] = backends.count }
                backends.append(backend)
                continue
            }
            let earlier: Setting = backends[index]
            guard ["check_port", "check_address"].allSatisfy({ earlier.settings[$0] == backend.settings[$0] }) else {
                let advice: String = "an earlier server has the same address, but another check target: remove one"
                loseSelectionRule(origin.directive, at: origin.position, advice)
                continue
            }
            var merged: Settings = (backend.tier < earlier.tier ? backend : earlier).settings
            merged["address"] = .text(address)
            if backend.tier == earlier.tier { merged["weight"] = .text("\(earlier.weight + backend.weight)") }
            backends[index] = .mapping(merged)
            guard merged["name"] != nil || merged["max_connections"] != nil else { continue }
            let advice: String =
                "servers with the same address become one backend, with one server's name and connection limit"
            comments.append(diagnostics.add(.changed, origin, advice))
        }
        if !backends.isEmpty { settings["backends"] = .list(backends) }
    }
}

extension Setting {
    fileprivate var weight: Int { Int(Int32(clamping: settings["weight"]?.text.flatMap { Int($0) } ?? 1)) }

    /// The order in which a backend is used: primaries, each backup tier, then disabled backends.
    fileprivate var tier: Int { weight == 0 ? .max : settings["backup"]?.text.map { Int($0) ?? 1 } ?? 0 }
}
