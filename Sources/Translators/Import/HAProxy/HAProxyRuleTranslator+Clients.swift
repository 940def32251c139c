import ApusConfiguration

// Imports per-client connection limits.

extension HAProxyRuleTranslator {
    /// Translates an HAProxy `conn_cur` or `conn_rate` condition into a per-client limit, or returns nil for other conditions.
    ///
    /// The rule's `otherConditions` can be imported only if they exempt client networks from the limit.
    func translateConnectionLimit(fromACL text: String, of line: HAProxyLine, otherConditions: [ConditionExpression])
        -> RouteModification?
    {
        guard
            let match = text.wholeMatch(
                of: #/(?:sc\d?_|src_)conn_(cur|rate)(?:\(([^)]*)\))?\s+(?:-m int )?(gt|ge) (\d+)/#
            ),
            let count = Int(match.output.4)
        else { return nil }
        let isRate = match.output.1 == "rate"
        // An HTTP listener can limit the request rate, but not the connection rate.
        guard let except = Self.exemptNetworks(from: otherConditions), !isRate || section.listenerKind == .tcp else {
            return nil
        }
        var limit = Settings()
        limit["connections"] = .text("\(match.output.3 == "gt" ? count : count - 1)")
        if isRate {
            let table = match.output.2?.split(separator: ",").last.map(String.init) ?? ""
            let period =
                ratePeriodsByStickTable[table] ?? ratePeriodsByStickTable[section.name] ?? ratePeriodsByStickTable
                .values.sorted()
                .first ?? "10s"
            limit["per"] = DirectiveValueConverter.haproxyDuration.convert([period]) ?? "10s"
            limit["key"] = "client_ip"
        } else if section.listenerKind == .http {
            diagnostics.add(
                .changed,
                line.text,
                at: line.position,
                "only connections with an active request count toward this limit in Apus"
            )
        }
        if !except.isEmpty { limit.append(except, to: ["except"]) }
        return RouteModification(when: .constant(true), restrictsAccess: true) {
            $0[isRate ? "rate_limit" : "client_limit"] = .mapping(limit)
        }
    }

    /// The client networks that the conditions exempt, or nil if they test anything else.
    private static func exemptNetworks(from conditions: [ConditionExpression]) -> [Setting]? {
        guard let lists = ConditionExpression.all(conditions).disjunctiveNormalForm(), lists.count == 1 else {
            return nil
        }
        let isSimple = lists[0].allSatisfy { $0?.subject == .client && $0?.isNegated == true }
        return isSimple ? lists[0].flatMap { $0?.patterns ?? [] }.map { .text($0.text) } : nil
    }
}

extension HAProxySection {
    /// The section's mode.
    ///
    /// If unset, HTTP is assumed for a section with HTTP rules.
    var listenerKind: ImportedConfig.ListenerProtocol {
        if let mode = lastLine(withKeyword: "mode") { return mode.arguments.first == "http" ? .http : .tcp }
        return hasHTTPRules ? .http : .tcp
    }

    private var hasHTTPRules: Bool {
        lines.contains { line in
            line.keyword.hasPrefix("http-") && !line.keyword.hasPrefix("http-check") || line.keyword == "option httplog"
                || line.keyword == "option forwardfor" || line.keyword == "redirect"
                || line.words.contains { $0.hasPrefix("hdr") || $0.hasPrefix("path") }
        }
    }

    /// Sets `mode http` on a frontend that has no mode but uses HTTP backends, so that their rules are not lost.
    func withInferredMode(among sections: [Self]) -> Self {
        guard kind == "frontend", lastLine(withKeyword: "mode") == nil, !hasHTTPRules else { return self }
        let names = Set(
            (allLines(withKeyword: "use_backend") + allLines(withKeyword: "default_backend")).compactMap(
                \.arguments.first
            )
        )
        let backends = sections.filter { $0.kind != "frontend" && names.contains($0.name) }
        guard backends.contains(where: { $0.listenerKind == .http }) else { return self }
        var section = self
        section.lines.append(HAProxyLine(words: ["mode", "http"], position: position))
        return section
    }
}

extension ImportedConfig.Listener {
    /// Moves connection limits from the steps to the listener, because TCP routes cannot have limits.
    mutating func hoistConnectionLimits(of steps: [RoutingTreeNode]) {
        for step in steps {
            switch step {
            case .group(_, let inner): hoistConnectionLimits(of: inner)
            case .route(_, let route):
                for key in ["rate_limit", "client_limit"] where settings[key] == nil {
                    if route.settings["\(key).connections"] != nil { settings[key] = route.settings[key] }
                }
            }
        }
    }
}
