import ConfigurationReader

/// Translates a section's rules into routing steps.
struct HAProxyRuleTranslator {
    let section: HAProxySection
    let conditionParser: HAProxyConditionParser
    let diagnostics: ImportDiagnosticCollector
    /// The users of each `userlist`, by its name.
    let userlistsByName: [String: HAProxyUserlist]
    /// Collects the Apus `maps` entries that are generated for HAProxy format strings.
    let mapTranslator: HAProxyMapTranslator
    /// Finds and reads the files that rules name.
    let importer: HAProxyImporter

    /// A rule's modification of proxied requests or responses.
    struct RouteModification {
        var when: ConditionExpression
        /// The condition that the rule's regex places on the request path, as rewritten by earlier rules.
        var pathCondition = ConditionExpression.constant(true)
        /// Whether the HAProxy rule also applies to responses that Apus generates itself.
        var appliesToLocalResponses = false
        /// Whether the HAProxy rule restricts access, in which case the importer never drops it.
        var restrictsAccess = false
        /// Whether the rule is a rate limit, which also covers the successful fixed responses after it.
        var isRateLimit: Bool = false
        /// The parts of the original path that the new path references.
        var captures: RewritePathRegexAndPrefix?
        /// How the HAProxy rule rewrites the request path, or nil if it leaves the path unchanged.
        var pathRewrite: ConditionalPathRewrite.Kind?
        /// The response to send instead of proxying, if the HAProxy rule cannot be imported.
        var replacementResponse: ImportedRoute?
        var apply: (inout Settings) -> Void = { _ in }
        /// Removes the rule's header if the importer drops the rule because there are too many conditions.
        ///
        /// Otherwise clients could spoof or see a header that the rule would have overwritten or removed.
        var fallbackIfDropped: ((inout Settings) -> Void)?
        /// The rule, if dropping it would lose a protection.
        var protectiveRule: HAProxyLine?

        /// Whether the rule covers the fixed responses that follow it in its section, and none before it.
        var guardsLaterResponses: Bool { isRateLimit || restrictsAccess && appliesToLocalResponses }
    }

    /// The maximum number of distinct conditions on header or path rules per route.
    ///
    /// Each one doubles the number of routes.
    private static let maxConditionalRulesPerRoute = 3
    /// The keywords whose conditions are translated elsewhere, and the most common ones that are no rules.
    private static let keywordsWithoutSteps: Set<String> = [
        "acl", "use-server", "use_backend", "monitor", "mode", "balance", "server", "http-reuse", "timeout connect",
        "timeout client", "timeout server",
    ]

    /// The routing steps for the HAProxy section's rules, followed by the `laterSteps` steps with the rules' header and path
    /// changes applied.
    func routingSteps(followedBy laterSteps: [RoutingTreeNode]) -> [RoutingTreeNode] {
        var steps: [RoutingTreeNode] = []
        var changes: [RouteModification] = []
        var forwarding: [ForwardingRule] = []
        // The conditions of the `allow` rules so far, by rule type. Matching requests skip later rules of that type.
        var allowed: [String: [ConditionExpression]] = [:]
        // Later rules match against the path as rewritten by earlier rules.
        var rewritten: ConditionalPathRewrite?
        let lines = section.lines.filter { !Self.keywordsWithoutSteps.contains($0.keyword) }.inEvaluationOrder
        let hasTooManyRewrites = lines.count(where: rewritesPathConditionally) > Self.maxConditionalRulesPerRoute
        for (index, line) in lines.enumerated() {
            let isTCP = line.keyword.hasPrefix("tcp-request")
            // HAProxy's `http-request allow` skips only later `http-request` rules, not `http-response` or `redirect`
            // lines, so track it per rule type.
            let kind = isTCP ? line.keyword : line.words[0]
            let own = requiringRedirectTarget(condition(ofRule: line), of: line)
            let when = ConditionExpression.all(
                [rewritten?.undoingRewrite(in: own) ?? own] + allowed[kind, default: []].map { .not($0) }
            )
            .simplified
            forwarding += forwardingRules(of: line, when: when)
            if line.admitsClients {
                if !when.hasUnknownCondition { allowed[kind, default: []].append(when) }
                if when.hasUnknownCondition { reportLostAllowRule(line, kind: kind, before: lines[index...]) }
            } else if let limit = translateRateLimitRule(line, when: when) {
                changes += limit
            } else if let passwords = translateBasicAuthRule(line, when: when) {
                changes += passwords
            } else if let route = localResponse(line) {
                let widened: ConditionExpression =
                    route.deniesRequests ? HAProxyConditionParser.matchingListElements(in: when) : when
                let step: RoutingTreeNode = .route(
                    widened,
                    addingOriginAndDiagnostics(to: route, from: line, when: when)
                )
                steps.append(Self.applyingModifications(to: step, changes.filter(\.guardsLaterResponses)))
            } else if let rules = translateResponseRule(line, when: when) {
                changes += rules.map { markingProtection(of: $0, by: line) }
            } else if let change = translateHeaderOrPathRule(line, when: when) {
                steps += unanchoredSteps(of: line, when: when, before: lines[(index + 1)...], laterSteps)
                changes += change.map { change in
                    var change = markingProtection(of: change, by: line)
                    let path: ConditionExpression? = rewritten?.undoingRewrite(in: change.pathCondition)
                    change.when = ConditionExpression.all([change.when, path ?? change.pathCondition]).simplified
                    // If there are too many conditional path rewrites to import, replace each with a 501 response now.
                    // Translating later conditions for them would double those conditions' size per rewrite.
                    if hasTooManyRewrites, change.pathRewrite != nil, change.when != .constant(true) {
                        return replacingRewriteWith501(change)
                    }
                    return trackPathRewrite(
                        change,
                        of: line,
                        laterRules: lines[(index + 1)...],
                        laterSteps: laterSteps,
                        activeRewrite: &rewritten
                    )
                }
            } else if case .denied? = HAProxyKeywordTable.proxyRule(for: line) {
                // Fail closed: the unsupported rule could have denied any client.
                steps.append(.route(when, .responding(withStatus: 403)))
            } else {
                continue
            }
            line.receipt.consume()
        }
        let following = addingCache(to: rewritten.map { laterSteps.map($0.undoingRewrite) } ?? laterSteps)
            .map { $0.changingRoutes { $0.forwardingRules += forwarding } }
        return applying(enforcingConditionalRuleLimit(on: changes), toResponses: steps, and: following)
    }

    private func applying(
        _ changes: [RouteModification],
        toResponses steps: [RoutingTreeNode],
        and following: [RoutingTreeNode]
    ) -> [RoutingTreeNode] {
        let unordered: [RouteModification] = changes.filter { $0.appliesToLocalResponses && !$0.guardsLaterResponses }
        return steps.map { Self.applyingModifications(to: $0, unordered) }
            + following.map { Self.applyingModifications(to: $0, changes) }
    }

    private func markingProtection(of change: RouteModification, by line: HAProxyLine) -> RouteModification {
        var change: RouteModification = change
        if line.overwritesHeader || marksRequests(line) { change.protectiveRule = line }
        return change
    }

    /// Whether a rule sets a request header that an access rule or `use_backend` in any section tests.
    func marksRequests(_ line: HAProxyLine) -> Bool {
        guard ["http-request set-header", "http-request add-header"].contains(line.keyword),
            let name = line.arguments.first?.lowercased(), name != "host"
        else { return false }
        return importer.argumentsOfAccessRules.contains(name)
    }

    /// Reports an untranslatable `allow` rule if a later rule of its kind now denies the clients that it exempted.
    private func reportLostAllowRule(_ line: HAProxyLine, kind: String, before laterRules: ArraySlice<HAProxyLine>) {
        guard laterRules.contains(where: { $0.keyword.hasPrefix(kind) && $0.deniesClients }) else { return }
        let advice: String = "the condition has no equivalent, so later rules deny these clients: add a route for them"
        diagnostics.add(.denied, line.text, at: line.position, advice)
    }

    /// Drops conditional header and path rules if the number of their conditions exceeds ``maxConditionalRulesPerRoute``.
    private func enforcingConditionalRuleLimit(on changes: [RouteModification]) -> [RouteModification] {
        let count: Int = Set(changes.filter { !$0.restrictsAccess && $0.replacementResponse == nil }.map(\.when))
            .subtracting([.constant(true)]).count
        guard count > Self.maxConditionalRulesPerRoute, let first = section.lines.first else { return changes }
        let text = "\(section.kind) \(section.name)"
        diagnostics.add(
            .notImported,
            text,
            at: first.position,
            "too many conditional header or path rules: add them to the routes manually; headers that they removed are now always removed"
        )
        return changes.compactMap { change in
            if change.when == .constant(true) || change.restrictsAccess || change.replacementResponse != nil {
                return change
            }
            guard change.pathRewrite == nil else { return replacingRewriteWith501(change) }
            if let rule = change.protectiveRule {
                diagnostics.add(
                    .unprotected,
                    rule.origin,
                    "too many conditions, so this rule is dropped: add it to the routes"
                )
            }
            return change.fallbackIfDropped.map {
                RouteModification(
                    when: .constant(true),
                    appliesToLocalResponses: change.appliesToLocalResponses,
                    apply: $0
                )
            }
        }
    }

    /// Whether a rule rewrites the path only for requests that match a condition.
    private func rewritesPathConditionally(_ line: HAProxyLine) -> Bool {
        guard line.keyword.hasPrefix("req") || ["-path", "-pathq", "-uri"].contains(where: line.keyword.hasSuffix)
        else { return false }
        return (translateHeaderOrPathRule(line, when: conditionParser.condition(of: line)) ?? []).contains {
            $0.pathRewrite != nil && ($0.when != .constant(true) || $0.pathCondition != .constant(true))
        }
    }

    /// Replaces a path rewrite with a 501 response, for use when there are too many conditional rules to import.
    private func replacingRewriteWith501(_ change: RouteModification) -> RouteModification {
        let advice = "too many conditional path rewrites: add a route with rewrite for each"
        let position = section.lines.first?.position ?? section.position
        let comment = diagnostics.add(.returns501, "\(section.kind) \(section.name)", at: position, advice)
        return RouteModification(when: change.when, replacementResponse: .notImplemented(comment))
    }

    /// Records a path rewrite, so that later conditions can be translated to test the original path.
    ///
    /// Returns a 501 response if they cannot.
    private func trackPathRewrite(
        _ change: RouteModification,
        of line: HAProxyLine,
        laterRules: ArraySlice<HAProxyLine>,
        laterSteps: [RoutingTreeNode],
        activeRewrite: inout ConditionalPathRewrite?
    ) -> RouteModification {
        guard let kind = change.pathRewrite else { return change }
        let path = ConditionalPathRewrite(
            appliesWhen: change.when,
            kind: kind,
            earlierRewrites: activeRewrite.map { [$0] } ?? []
        )
        let chainAdvice = "only prefix and fixed-path rewrites can be chained; otherwise just one rewrite is applied"
        if activeRewrite?.canUndoRewrite(in: change.pathCondition) == false {
            diagnostics.add(.changed, line.text, at: line.position, chainAdvice)
        }
        // Check only request rules: response rules do not test the path, and `use_backend` conditions are already in
        // the routing steps.
        let later = laterRules.filter { ["http-request", "redirect"].contains($0.words[0]) }.map(
            conditionParser.condition
        )
        guard later.allSatisfy(path.canUndoRewrite), laterSteps.allSatisfy(path.canUndoRewrite) else {
            let advice =
                "later conditions test the rewritten path, but imported denials, redirects and fixed responses "
                + "test the original path: review them, and add routes that match the original path"
            return RouteModification(
                when: change.when,
                replacementResponse: .notImplemented(diagnostics.add(.returns501, line.text, at: line.position, advice))
            )
        }
        let others = (activeRewrite.map { [$0.kind] } ?? []) + laterSteps.flatMap(\.pathRewrites)
        if !others.isEmpty, (others + [kind]).contains(.other) {
            diagnostics.add(.changed, line.text, at: line.position, chainAdvice)
        }
        activeRewrite = path
        return change
    }

    private func addingOriginAndDiagnostics(to route: ImportedRoute, from line: HAProxyLine, when: ConditionExpression)
        -> ImportedRoute
    {
        var route = route
        route.origin = line.origin
        guard when.hasUnknownCondition else { return route }
        let advice = "the condition has no equivalent in Apus: add a 'match' to the route"
        let comment = diagnostics.add(
            route.deniesRequests ? .denied : .returns501,
            line.text,
            at: line.position,
            advice
        )
        guard route.deniesRequests else { return .notImplemented(comment) }
        route.comments.append(comment)
        return route
    }

    // MARK: Local responses

    /// The route for a rule that responds directly, or nil for other rules.
    private func localResponse(_ line: HAProxyLine) -> ImportedRoute? {
        let words = line.words.prefix { $0 != "if" && $0 != "unless" }
        func value(_ name: String) -> String? {
            words.firstIndex(of: name).flatMap { words.indices.contains($0 + 1) ? words[$0 + 1] : nil }
        }
        switch line.keyword {
        case "http-request reject", "http-request silent-drop":
            return .responding(
                withStatus: 403,
                comments: [diagnostics.add(.changed, line.text, at: line.position, "Apus responds with 403 instead")]
            )
        case "block": return .responding(withStatus: 403)
        case "http-request deny", "http-request tarpit":
            return localResponse(
                for: line,
                optionValue: value,
                status: value("deny_status") ?? value("status") ?? (line.keyword.hasSuffix("tarpit") ? "500" : "403")
            )
        case "tcp-request connection", "tcp-request session", "tcp-request content":
            let action = line.arguments.first?.prefix { $0 != "(" }.description ?? ""
            if ["reject", "silent-drop"].contains(action) { return .responding(withStatus: 403) }
            if case .denied? = HAProxyKeywordTable.proxyRule(for: line) { return nil }
            if !Self.nonRoutingTCPActions.contains(where: action.hasPrefix) {
                diagnostics.add(.notImported, line.text, at: line.position, ImportDiagnostic.unknownAdvice)
            }
            return nil
        case "http-request auth":
            let advice = "unsupported auth rule: set 'basic_auth' on the route and list its users"
            return .responding(
                withStatus: 403,
                comments: [diagnostics.add(.denied, line.text, at: line.position, advice)]
            )
        case "http-request use-service":
            if line.servesStatusPage { return .notImplemented(diagnostics.reportStatusPage(line.origin)) }
            return .notImplemented(
                diagnostics.add(.returns501, line.origin, "Apus runs no services: route to a backend")
            )
        case "http-request return":
            return localResponse(for: line, optionValue: value, status: value("status") ?? "200")
        case "http-request redirect", "redirect": return translateRedirectRule(line, optionValue: value)
        default: return nil
        }
    }

    /// The `tcp-request` actions that neither deny nor route a connection.
    private static let nonRoutingTCPActions = [
        "accept", "track-sc", "sc-", "capture", "set-var", "unset-var", "set-log-level", "set-mark", "set-nice",
        "set-tos",
        "expect-proxy",
    ]

    /// The response that a rule defines inline.
    private func localResponse(for line: HAProxyLine, optionValue: (String) -> String?, status: String) -> ImportedRoute
    {
        if let route = optionValue("errorfile").flatMap(importer.response(inErrorFile:)) { return route }
        var route = ImportedRoute.responding(withStatus: Int(status) ?? 403)
        if let text = optionValue("string") ?? optionValue("lf-string") {
            guard
                let body = optionValue("string")
                    ?? HAProxyFormatTranslator.translateFormatString(text, using: mapTranslator)
            else {
                return .notImplemented(
                    diagnostics.add(.returns501, line.text, at: line.position, "unsupported sample fetch")
                )
            }
            route.actionSettings["respond.body"] = .text(body.replacing("\\n", with: "\n").replacing("\\r", with: "\r"))
        }
        if let type = optionValue("content-type") { route.actionSettings["respond.headers.content-type"] = .text(type) }
        var rest = line.words.prefix { $0 != "if" && $0 != "unless" }
        while let index = rest.firstIndex(of: "hdr"), index + 2 < rest.endIndex {
            guard let text = HAProxyFormatTranslator.translateFormatString(rest[index + 2], using: mapTranslator) else {
                return .notImplemented(
                    diagnostics.add(.returns501, line.text, at: line.position, "unsupported sample fetch")
                )
            }
            route.actionSettings[["respond", "headers", rest[index + 1]]] = .text(text)
            rest = rest[(index + 3)...]
        }
        if let file = optionValue("file") {
            route.actionSettings["respond.body"] = "${file:\(importer.resolvePath(file))}"
        }
        if let file = optionValue("lf-file") ?? optionValue("errorfile") {
            let advice = "set respond.body to the contents of \(file)"
            return .notImplemented(diagnostics.add(.returns501, line.text, at: line.position, advice))
        }
        return route
    }
}

extension RoutingTreeNode {
    /// The path rewrites of the step's routes.
    fileprivate var pathRewrites: [ConditionalPathRewrite.Kind] {
        switch self {
        case .route(_, let route): [route.pathRewrite].compactMap { $0 }
        case .group(_, let inner): inner.flatMap(\.pathRewrites)
        }
    }
}
