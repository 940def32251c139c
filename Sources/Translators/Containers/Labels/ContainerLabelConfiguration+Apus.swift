import ApusConfiguration
import ConfigurationReader

// Apus labels, which mirror configuration keys: `apus.pool.health_check.path`.

extension ContainerLabelConfiguration {
    /// Configuration keys whose label values are comma-separated lists.
    ///
    /// No element may contain a comma.
    private static let listValuedKeys: Set<String> = [
        "host", "methods", "client", "not", "except", "remove", "origins", "headers", "expose_headers", "copy_headers",
        "send_headers", "audience", "encodings", "types", "on", "expected_statuses", "statuses", "intercept_errors",
        "upgrades", "drain_statuses", "remove_cookies",
    ]
    /// Configuration keys that map user or header names to values.
    ///
    /// Those names may contain dots.
    private static let keysWithUserDefinedSubkeys: Set<String> = ["users", "set", "add"]

    /// Reads the labels that begin with `apus.`.
    init(apus labels: [String: String]) {
        var hasUnknown = false
        for (label, value) in labels.sorted(by: { $0.key < $1.key }) where label.lowercased().hasPrefix("apus.") {
            let words = label.split(
                separator: ".",
                maxSplits: DynamicConfigCostLimits.maxKeyDepth,
                omittingEmptySubsequences: false
            ).dropFirst().map(String.init)
            switch (label.hasPrefix("apus.") ? words[0] : "", words.count) {
            case ("route", 2...): setRouteOption(words[1...], ofRoute: "", to: value, fromLabel: label)
            case ("routes", 3...): setRouteOption(words[2...], ofRoute: words[1], to: value, fromLabel: label)
            case ("pool", 2...): setPoolOption(words[1...], ofPool: "", to: value, fromLabel: label)
            case ("pools", 3...): setPoolOption(words[2...], ofPool: words[1], to: value, fromLabel: label)
            // The backend, network and listener labels are parsed separately.
            case ("backend", 2), ("network", 1), ("listener", 1): break
            case _ where label.lowercased() == "apus.enable": break
            default:
                hasUnknown = true
                reportIgnoredLabel(
                    label,
                    "is unknown, so the container's routes respond 503; Apus labels begin with apus.route., apus.routes.NAME., "
                        + "apus.pool., apus.pools.NAME. or apus.backend., or are apus.listener, apus.network and apus.enable"
                )
            }
        }
        if let listener = labels["apus.listener"] {
            for index in routes.indices { routes[index].listeners = [listener] }
        }
        // A route with access control but no `match` may be a misspelling of another route's name, which would leave
        // that route unprotected.
        for route in routes
        where route.restrictsAccess && route.labelSettings.settings["match"] == nil && routes.count > 1 {
            hasUnknown = true
            let beginning =
                route.name.isEmpty ? "apus.route" : "apus.routes.\(DiagnosticFormatter.sanitized(route.name))"
            reportIgnoredLabel(
                route.labelSettings.firstSourceLabelName ?? "",
                "is for a route without a match, so the container's routes respond 503; correct the route's name, or add "
                    + "\(beginning).match.path_prefix=/"
            )
        }
        // The unknown label may have been meant to restrict access.
        if hasUnknown { blockAllRoutes() }
        if routes.isEmpty {
            reportIgnoredLabel("", "has no route; add a label such as apus.route.match.host=shop.example.com")
        }
    }

    private mutating func setRouteOption(
        _ keyComponents: ArraySlice<String>,
        ofRoute route: String,
        to value: String,
        fromLabel label: String
    ) {
        if !routes.contains(where: { $0.name == route }) { routes.append(LabelDefinedRoute(name: route)) }
        guard let index = routes.firstIndex(where: { $0.name == route }) else { return }
        let path = Self.settingPath(keyComponents)
        routes[index].labelSettings.set(path, Self.textOrListSetting(value, at: path), fromLabel: label)
    }

    private mutating func setPoolOption(
        _ keyComponents: ArraySlice<String>,
        ofPool name: String,
        to value: String,
        fromLabel label: String
    ) {
        let index = findOrAddPool(named: name)
        guard Array(keyComponents) == ["port"] else {
            let path = Self.settingPath(keyComponents)
            pools[index].labelSettings.set(path, Self.textOrListSetting(value, at: path), fromLabel: label)
            return
        }
        setPort(value, ofPoolAt: index, fromLabel: label)
    }

    mutating func setPort(_ value: String, ofPoolAt poolIndex: Int, fromLabel label: String) {
        if let port = QuantitySyntax.parseInteger(value), (1...65_535).contains(port) {
            (pools[poolIndex].containerPort, pools[poolIndex].portLabelName) = (port, label)
        } else {
            reportIgnoredLabel(
                label,
                "must be a port of the container, 1 to 65535, got \(DiagnosticFormatter.quoted(value))"
            )
        }
    }

    private static func settingPath(_ keyComponents: ArraySlice<String>) -> [String] {
        guard let index = keyComponents.firstIndex(where: keysWithUserDefinedSubkeys.contains),
            index + 1 < keyComponents.endIndex
        else {
            return Array(keyComponents)
        }
        return keyComponents[...index] + [keyComponents[(index + 1)...].joined(separator: ".")]
    }

    private static func textOrListSetting(_ value: String, at path: [String]) -> Setting {
        guard let key = path.last, listValuedKeys.contains(key), value.contains(",") else { return .text(value) }
        return .list(value.commaSeparatedValues.map { .text($0) })
    }
}

extension String {
    /// The trimmed elements of a comma-separated list.
    var commaSeparatedValues: [String] {
        split(separator: ",").map { element in
            let text = element.drop(while: \.isWhitespace)
            return String(text.reversed().drop(while: \.isWhitespace).reversed())
        }
    }
}
