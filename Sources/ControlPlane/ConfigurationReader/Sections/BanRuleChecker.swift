import ApusConfiguration

/// Finds `ban` rules that are meant to count failed logins but can never see one.
struct BanRuleChecker {
    let maps: [VariableMapDefinition]
    /// Whether containers or Kubernetes objects may add routes with authentication.
    let hasDynamicRoutes: Bool

    /// Warns about the rules of a listener and its routes; `field` is the listener's configuration.
    func check(_ listener: Listener, _ field: ConfigurationValue) {
        let fields: [ConfigurationValue] = field.entry("routes")?.list(of: "routes", limit: .max) ?? []
        // A route that failed to parse has already been reported.
        guard fields.isEmpty || fields.count == listener.routes.count else { return }
        check(listener.banRules, in: field, guarding: listener.routes, mayGainRoutes: hasDynamicRoutes)
        for (route, field) in zip(listener.routes, fields) {
            check(route.banRules, in: field, guarding: [route], mayGainRoutes: false)
        }
    }

    private func check(_ rules: [BanRule], in parent: ConfigurationValue, guarding routes: [Route], mayGainRoutes: Bool)
    {
        guard !rules.isEmpty, let fields = parent.entry("ban")?.list(of: "rules", limit: .max),
            fields.count == rules.count
        else { return }
        let identityHeaders: Set<String> = Set(routes.identityHeaders.map(Listener.normalizedHeaderName))
        let hasLogins: Bool = routes.contains {
            if case .open = $0.authentication ?? .open(hiding: []) { false } else { true }
        }
        for (rule, field) in zip(rules, fields) where rule.offenses.contains(.failedLogins) {
            if let name = headers(in: rule.clientKey).map(Listener.normalizedHeaderName).first(
                where: identityHeaders.contains
            ) {
                field.entry("key")?.reportWarning(
                    "failed_logins are never counted, since \(name) is only set after a successful login; "
                        + "count them in a rule without 'key'"
                )
            } else if !hasLogins, !mayGainRoutes, rule.offenses.count == 1, rule.offendingStatuses.isEmpty {
                field.entry("counts")?.reportWarning(
                    "failed_logins are never counted, since Apus does not authenticate these requests; "
                        + "write 'counts: [401]' to count logins that a backend rejects"
                )
            }
        }
    }

    /// The names of the headers that a key reads, directly or through a map.
    private func headers(in key: Pool.HashKey?) -> [String] {
        switch key {
        case .header(let name): [name]
        case .template(let text): headers(inTemplate: text, maps: maps)
        default: []
        }
    }

    private func headers(inTemplate text: String, maps: [VariableMapDefinition]) -> [String] {
        Template(text).parts.flatMap { part -> [String] in
            switch part {
            case .value(.header(let name), _): [name]
            case .value(.map(let name), _):
                maps.first { $0.name == name }.map { headers(inTemplate: $0.keyTemplate, maps: []) } ?? []
            default: []
            }
        }
    }
}
