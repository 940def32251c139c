import ApusConfiguration

// Imports per-client connection limits.

extension HAProxyRules {
    /// Translates a `conn_cur` or `conn_rate` condition into a limit.
    ///
    /// Returns nil for other conditions.
    ///
    /// `others`: The rule's remaining conditions. Only client exemptions can be imported.
    func connectionLimit(_ text: String, of line: HAProxyLine, with others: [ConditionExpression]) -> Change? {
        guard
            let match = text.wholeMatch(
                of: #/(?:sc\d?_|src_)conn_(cur|rate)(?:\(([^)]*)\))?\s+(?:-m int )?(gt|ge) (\d+)/#
            ),
            let count = Int(match.output.4)
        else { return nil }
        let isRate = match.output.1 == "rate"
        // An HTTP listener can limit the request rate, but not the connection rate.
        guard let except = Self.exemptNetworks(by: others), !isRate || section.listenerKind == .tcp else { return nil }
        var limit = Settings()
        limit["connections"] = .text("\(max(1, match.output.3 == "gt" ? count : count - 1))")
        if isRate {
            let table = match.output.2?.split(separator: ",").last.map(String.init) ?? ""
            let period =
                ratePeriodsByTable[table] ?? ratePeriodsByTable[section.name] ?? ratePeriodsByTable.values.sorted()
                .first ?? "10s"
            limit["per"] = ValueConversion.milliseconds.convert([period]) ?? "10s"
            limit["key"] = "client_ip"
        } else if section.listenerKind == .http {
            remarks.add(.changed, line.text, at: line.position, "only connections with an active request are counted")
        }
        if !except.isEmpty { limit.append(except, to: ["except"]) }
        return Change(when: .constant(true), restrictsAccess: true) {
            $0[isRate ? "rate_limit" : "client_limit"] = .mapping(limit)
        }
    }

    /// The client networks that the conditions exempt, or nil if they test anything else.
    private static func exemptNetworks(by conditions: [ConditionExpression]) -> [Setting]? {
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
    var listenerKind: ImportedConfig.Kind {
        if let mode = lastLine("mode") { return mode.arguments.first == "http" ? .http : .tcp }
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
        guard kind == "frontend", lastLine("mode") == nil, !hasHTTPRules else { return self }
        let names = Set((allLines("use_backend") + allLines("default_backend")).compactMap(\.arguments.first))
        let backends = sections.filter { $0.kind != "frontend" && names.contains($0.name) }
        guard backends.contains(where: { $0.listenerKind == .http }) else { return self }
        var section = self
        section.lines.append(HAProxyLine(words: ["mode", "http"], position: position))
        return section
    }
}

extension ImportedConfig.Listener {
    /// Moves connection limits from the steps to the listener, because TCP routes cannot have limits.
    mutating func hoistLimits(of steps: [RoutingStep]) {
        for step in steps {
            switch step {
            case .group(_, let inner): hoistLimits(of: inner)
            case .route(_, let route):
                for key in ["rate_limit", "client_limit"] where settings[key] == nil {
                    if route.settings["\(key).connections"] != nil { settings[key] = route.settings[key] }
                }
            }
        }
    }
}
