import ConfigurationReader

// Imports conditions on whether a backend has any usable server. A `match` can only test that a pool is down.
extension HAProxyRuleTranslator {
    /// The most `use_backend` rules that may require a pool to be up, since each repeats the rules after it.
    private static let maxRulesRequiringPools: Int = 4

    /// The condition of any rule.
    ///
    /// Only those that send a response test for outages, since others need the negation too.
    func condition(ofRule line: HAProxyLine) -> ConditionExpression {
        let responds: Bool = ["redirect", "request return", "request deny"].contains(where: line.keyword.hasSuffix)
        return responds && section.listenerKind == .http
            ? conditionWithOutages(of: line) : conditionParser.condition(of: line)
    }

    /// A rule's condition with its tests for outages, or with all pools assumed to be up if it requires one to be up.
    private func conditionWithOutages(of line: HAProxyLine) -> ConditionExpression {
        let (when, required): (ConditionExpression, [ConditionExpression]) = splitCondition(of: line)
        return required.isEmpty ? when : conditionParser.condition(of: line)
    }

    /// Splits a condition into the outages that it rules out, and the rest.
    private func splitCondition(of line: HAProxyLine) -> (ConditionExpression, [ConditionExpression]) {
        var parser: HAProxyConditionParser = conditionParser
        parser.monitoredPool = { backend in
            guard
                let pool = importer.importedConfig.pool(
                    named: HAProxyImporter.poolName(forSection: backend.isEmpty ? section.name : backend)
                ),
                pool.settings["health_check"] != nil, pool.settings["single_active"] == nil,
                pool.lostSelectionRules.isEmpty
            else { return nil }
            return pool.name
        }
        let whole: ConditionExpression = parser.condition(of: line)
        var outages: [ConditionExpression] = []
        let rest: ConditionExpression = whole.replacingTests { test, isPositive in
            guard case .poolDown = test.subject, !isPositive else { return nil }
            outages.append(.condition(test))
            return .constant(false)
        }
        return outages.isEmpty || whole.disjunctiveNormalForm()?.count == 1
            ? (rest, outages) : (conditionParser.condition(of: line), [])
    }

    /// The steps for the section's `use_backend` rules, followed by those for its default backend.
    func backendSteps(default others: [RoutingTreeNode]) -> [RoutingTreeNode] {
        var rules: [(skippedWhen: ConditionExpression?, steps: [RoutingTreeNode])] = []
        var skippableCount: Int = 0
        for line in section.allLines(withKeyword: "use_backend") {
            let (when, outages): (ConditionExpression, [ConditionExpression]) =
                skippableCount < Self.maxRulesRequiringPools
                ? splitCondition(of: line) : (conditionWithOutages(of: line), [])
            guard !when.hasUnknownCondition else {
                // Respond with 501 rather than send these requests to the wrong backend.
                let advice: String = "the condition has no equivalent in Apus: add a 'match' to the route"
                let comment: String = diagnostics.add(
                    section.listenerKind == .tcp ? .denied : .returns501,
                    line.origin,
                    advice
                )
                rules.append((nil, [.route(when, .notImplemented(comment))]))
                continue
            }
            let steps: [RoutingTreeNode] = importer.selectableBackends(
                for: line,
                isHTTP: section.listenerKind == .http,
                fallbackSteps: others
            ).map { .group(.all([when, $0]), $1) }
            if !outages.isEmpty { skippableCount += 1 }
            rules.append((outages.isEmpty ? nil : .all([when, .any(outages)]), steps))
        }
        return rules.reversed().reduce(others) { later, rule in
            (rule.skippedWhen.map { [.group($0, later)] } ?? []) + rule.steps + later
        }
    }

    /// The steps for `monitor-uri` and `monitor fail`.
    func monitorSteps() -> [RoutingTreeNode] {
        guard let monitor = section.lastLine(withKeyword: "monitor-uri"), let path = monitor.arguments.first else {
            return []
        }
        let advice: String =
            "this URL keeps responding with 200 while a node drains, and is logged: let load balancers probe /readyz at health.address"
        diagnostics.add(.changed, monitor.origin, advice)
        let failures: [RoutingTreeNode] = section.allLines(withKeyword: "monitor").compactMap { line in
            let when: ConditionExpression = conditionWithOutages(of: line)
            if !when.hasUnknownCondition, section.listenerKind == .http {
                return .route(when, .responding(withStatus: 503))
            }
            diagnostics.add(.notImported, line.origin, "the condition has no equivalent, so it never fails the monitor")
            return nil
        }
        return [
            .group(
                .condition(.path, [.exact(path)]),
                failures + [.route(.constant(true), .responding(withStatus: 200))]
            )
        ]
    }
}
