import ConfigurationReader

// Imports per-client connection limits.

extension HAProxyRuleTranslator {
    /// Translates an HAProxy `conn_cur` or `conn_rate` condition into a per-client limit, or returns nil for other conditions.
    ///
    /// The rule's `otherConditions` can be imported only if they exempt client networks from the limit.
    func connectionLimits(_ counter: HAProxyCounter, of line: HAProxyLine, when otherConditions: [ConditionExpression])
        -> [RouteModification]?
    {
        let isRate: Bool = counter.dataType == "conn_rate"
        let trackers: [HAProxyCounter.Tracker] = counter.trackers(for: section, among: importer.resolvedSections)
        // An HTTP listener can limit the request rate, but not the connection rate.
        guard let except = Self.exemptNetworks(from: otherConditions),
            isRate ? section.listenerKind == .tcp : counter.dataType == "conn_cur"
        else { return nil }
        if section.listenerKind == .http {
            diagnostics.add(
                .unprotected,
                line.origin,
                "only connections with an active request count toward this limit in Apus"
            )
        }
        return trackers.map { tracker in
            if tracker.key != "src" {
                diagnostics.add(
                    .unprotected,
                    line.origin,
                    "Apus counts connections by client IP, not by \(tracker.key)"
                )
            }
            let untracked: [Setting]? = condition(of: tracker).flatMap { Self.exemptNetworks(from: [$0]) }
            if untracked == nil {
                diagnostics.add(.changed, (tracker.line ?? line).origin, "Apus counts all connections")
            }
            var limit: Settings = Settings()
            limit["connections"] = .text("\(counter.limit)")
            if isRate { (limit["per"], limit["key"]) = (period(of: counter, tracker, for: line), "client_ip") }
            for network in except + (untracked ?? []) { limit.append([network], to: ["except"]) }
            let named: Setting = .mapping(
                importer.importedConfig.limits.naming(
                    limit,
                    counter: isRate ? tracker.table : "\(tracker.table)-open",
                    origin: line.origin
                )
            )
            return RouteModification(when: .constant(true), restrictsAccess: true) {
                if isRate { $0.addRateLimit(named) } else { $0.setClientLimit(named, at: line.origin, diagnostics) }
            }
        }
    }

    /// The client networks that the conditions exempt, or nil if they test anything else.
    static func exemptNetworks(from conditions: [ConditionExpression]) -> [Setting]? {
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
    mutating func hoistConnectionLimits(of steps: [RoutingTreeNode], _ diagnostics: ImportDiagnosticCollector) {
        for step in steps {
            switch step {
            case .group(_, let inner): hoistConnectionLimits(of: inner, diagnostics)
            case .route(_, let route):
                for limit in route.settings["rate_limit"]?.elements ?? [] where limit.settings["connections"] != nil {
                    settings.addRateLimit(limit)
                }
                if let limit = route.settings["client_limit"], let origin = route.origin {
                    settings.setClientLimit(limit, at: origin, diagnostics)
                }
            }
        }
    }
}

extension Settings {
    /// Keeps the lower of two limits, and reports the other unless it is redundant.
    fileprivate mutating func setClientLimit(
        _ limit: Setting,
        at origin: ImportedRoute.SourceDirective,
        _ diagnostics: ImportDiagnosticCollector
    ) {
        let both: [Settings] = [limit.settings, (self["client_limit"] ?? limit).settings].sorted {
            Int($0["connections"]?.text ?? "") ?? 0 < Int($1["connections"]?.text ?? "") ?? 0
        }
        self["client_limit"] = .mapping(both[0])
        if ![nil, both[1]["except"]].contains(both[0]["except"]) {
            diagnostics.add(
                .unprotected,
                origin,
                "only the lowest client_limit applies, so the clients that it exempts have none"
            )
        }
    }
}
