extension GeneratedRouteMatch {
    /// Returns the conditions as the `match` section of a generated configuration.
    ///
    /// Set `routeRewritesPrefix` if the route rewrites a path prefix, which requires `path_prefix`.
    package func settings(routeRewritesPrefix: Bool) -> Settings {
        var settings = Settings()
        settings["host"] = Self.scalarOrList(of: hosts)
        settings["sni"] = Self.scalarOrList(of: serverNames)
        settings["tls"] = usesTLS.map { .text("\($0)") }
        switch path {
        case .any: if routeRewritesPrefix { settings["path_prefix"] = "/" }
        case .exact(let path): settings["path"] = .text(path)
        case .prefix(let path): settings["path_prefix"] = .text(path)
        case .startsWith(let start): settings["path_starts_with"] = .text(start)
        case .regex(let expression): settings["path_regex"] = .text(expression)
        }
        settings["methods"] = Self.scalarOrList(of: methods)
        for value in valueConditions { settings[[value.sectionKey, value.name]] = value.test.setting }
        if let clientAddressCondition {
            let networks = Self.scalarOrList(of: clientAddressCondition.networks) ?? []
            settings["client"] = clientAddressCondition.isNegated ? ["not": networks] : networks
        }
        settings["file_exists"] = existingFile.map { .text($0) }
        if !downPools.isEmpty { settings["pools_down"] = .list(downPools.map { .text($0) }) }
        return settings
    }

    /// Returns a scalar for one value, a list for several, and nil for none.
    private static func scalarOrList(of values: [String]) -> Setting? {
        guard values.count != 1 else { return .text(values[0]) }
        return values.isEmpty ? nil : .list(values.map { .text($0) })
    }
}

extension GeneratedRouteMatch.Test {
    fileprivate var setting: Setting {
        switch self {
        case .present(let isPresent): ["present": .text("\(isPresent)")]
        case .exact(let text): .text(text)
        case .prefix(let text): ["prefix": .text(text)]
        case .regex(let text): ["regex": .text(text)]
        }
    }
}
