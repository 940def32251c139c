import Base
import ConfigurationReader

// Imports header and path rewrite rules.

extension HAProxyRuleTranslator {
    /// Headers that Apus sets automatically, with their values.
    static let headersSetByApus: [String: String] = [
        "x-forwarded-for": "${client_ip}", "x-real-ip": "${client_ip}", "x-forwarded-host": "${host}",
        "x-forwarded-port": "${port}", "x-forwarded-proto": "${scheme}",
    ]

    /// Translates a header or path rewrite rule into route modifications.
    ///
    /// Returns nil for other rules.
    func translateHeaderOrPathRule(_ line: HAProxyLine, when: ConditionExpression) -> [RouteModification]? {
        var words = line.actionArguments
        let kind = line.keyword.split(separator: " ").last.map(String.init) ?? ""
        let apply: ((inout Settings) -> Void)?
        switch kind {
        case "reqadd", "rspadd":
            words = (words.first ?? "").split(separator: ":", maxSplits: 1).map { String($0.drop { $0 == " " }) }
            apply = translateSetHeaderRule(line, arguments: words, isAddHeader: true)
        case "set-header", "add-header":
            apply = translateSetHeaderRule(line, arguments: words, isAddHeader: kind == "add-header")
        case "del-header", "rspdel", "rspidel", "reqdel", "reqidel":
            apply = translateRemoveHeaderRule(line, arguments: words)
        case "reqrep", "reqirep":
            if let words = Self.pathRewrite(fromReqrep: words) {
                return translatePathRewriteRule(line, arguments: words, when: when, isRegexReplace: true)
            }
            // Older HAProxy configurations rewrite the Host header with `reqrep` and a replacement of the form `Host: NAME`.
            let match = words.dropFirst().first?.wholeMatch(of: compiledOnce(#/Host: (\S+)/#))
            guard let host = match.map({ String($0.output.1) }) else {
                // A regex that starts with a header name edits that header, so only report it. Any other may rewrite
                // the path, so respond with 501.
                guard let search = words.first, !search.contains(compiledOnce(#/^\^?\(?[A-Za-z-]+:/#)) else {
                    return reportUnsupported(line)
                }
                return changesReturning501(
                    for: line,
                    when: .all([when, Self.pathCondition(forRegex: search, ignoringCase: kind == "reqirep")])
                )
            }
            apply = { $0["rewrite.host"] = .text(host) }
        case "set-path", "set-uri", "set-pathq":
            return translatePathRewriteRule(line, arguments: words, when: when, isRegexReplace: false)
        case "replace-path", "replace-uri", "replace-pathq":
            return translatePathRewriteRule(line, arguments: words, when: when, isRegexReplace: true)
        case "replace-header", "replace-value": return translateReplaceHeaderRule(line, arguments: words, when: when)
        case "set-query":
            let query = words.first.flatMap { HAProxyFormatTranslator.translateFormatString($0, using: mapTranslator) }
            apply = query.map { text in { $0["rewrite.query"] = .text(text) } }
            if query == nil { return reportUnsupported(line) }
        case "unique-id-header":
            guard let name = words.first, section.lastLine(withKeyword: "unique-id-format") != nil else { return nil }
            return [
                RouteModification(when: .constant(true)) { $0[["request_headers", "set", name]] = "${request_id}" }
            ]
        case "forwardfor":
            // The `header` argument of `option forwardfor` names a header to use instead of X-Forwarded-For.
            guard let index = words.firstIndex(of: "header"), index + 1 < words.count else { return nil }
            let name = words[index + 1]
            return [RouteModification(when: .constant(true)) { $0[["request_headers", "set", name]] = "${client_ip}" }]
        case "del-query": apply = { $0["rewrite.query"] = "" }
        default: return nil
        }
        line.receipt.consume()
        guard let apply else { return nil }
        return routeModifications(for: line, arguments: words, when: when, apply: apply)
    }

    /// Returns the route modifications that apply a translated rule under its condition.
    private func routeModifications(
        for line: HAProxyLine,
        arguments words: [String],
        when: ConditionExpression,
        apply: @escaping (inout Settings) -> Void
    ) -> [RouteModification]? {
        let isRequestRule = Self.headersSettingName(line) == "request_headers"
        let name = words.first?.trimmingSuffix(":") ?? ""
        // Clients cannot spoof a header that Apus sets automatically, so it need not be removed if this rule is dropped.
        let isAutomatic = Self.headersSetByApus[name.lowercased()] != nil
        let removal =
            line.removesHeader
            ? apply
            : isRequestRule && !isAutomatic && !name.isEmpty ? translateRemoveHeaderRule(line, arguments: [name]) : nil
        if when.hasUnknownCondition, line.removesHeader { return removingHeaderAlways(line) }
        guard !when.hasUnknownCondition else {
            _ = reportUnsupported(line)
            // The rule cannot be imported, so remove its header to prevent clients from spoofing it.
            return removal.map { [RouteModification(when: .constant(true), apply: $0)] }
        }
        let isAfterResponseRule = line.keyword.hasPrefix("http-after-response")
        return [
            RouteModification(
                when: when.simplified,
                appliesToLocalResponses: isAfterResponseRule,
                apply: apply,
                fallbackIfDropped: removal
            )
        ]
    }

    /// The setting that the rule changes: `request_headers` or `response_headers`.
    private static func headersSettingName(_ line: HAProxyLine) -> String {
        line.keyword.hasPrefix("http-request") || line.keyword.hasPrefix("req") ? "request_headers" : "response_headers"
    }

    /// Returns a closure that adds a set-header or add-header rule to a route's settings.
    ///
    /// Returns nil if Apus sets the header automatically, or if the rule is unsupported, which is reported.
    private func translateSetHeaderRule(_ line: HAProxyLine, arguments: [String], isAddHeader: Bool) -> (
        (inout Settings) -> Void
    )? {
        guard arguments.count > 1 else { return nil }
        let (name, headersKey) = (arguments[0].trimmingSuffix(":"), Self.headersSettingName(line))
        let lower = name.lowercased()
        if lower == "x-forwarded-proto", line.readsTLSState { return nil }
        guard
            let value = HAProxyFormatTranslator.translateFormatString(
                arguments[1...].joined(separator: " "),
                using: mapTranslator
            )
        else {
            _ = reportUnsupported(line)
            return (headersKey == "request_headers" ? Self.headersSetByApus[lower] == nil : !isAddHeader)
                ? translateRemoveHeaderRule(line, arguments: [name]) : nil
        }
        if headersKey == "request_headers", Self.headersSetByApus[lower] == value {
            // Apus sets this header automatically; see `forwardingRules`. Keep X-Forwarded-Port, because the listening
            // port may differ from the port that the client requested.
            return lower == "x-forwarded-port" ? { $0[[headersKey, "set", "X-Forwarded-Port"]] = .text(value) } : nil
        }
        if lower == "host", headersKey == "request_headers" { return { $0["rewrite.host"] = .text(value) } }
        // Treat `add-header` as `set-header` for request headers that Apus sets itself, which would otherwise get two values.
        let appends = isAddHeader && !(headersKey == "request_headers" && Self.headersSetByApus[lower] != nil)
        return { settings in
            let wasRemoved =
                settings[[headersKey, "remove"]]?.elements.contains { $0.text?.lowercased() == lower } ?? false
            settings[[headersKey, "remove"]] = settings[[headersKey, "remove"]].flatMap {
                Self.removingHeader(name, from: $0)
            }
            if appends, !wasRemoved {
                settings.append([.text(value)], to: [headersKey, "add", name])
            } else {
                Self.discardValues(ofHeader: name, under: headersKey, in: &settings)
                settings[[headersKey, "set", name]] = .text(value)
            }
        }
    }

    /// Reports a removal whose condition is unsupported, and applies it to all requests.
    func removingHeaderAlways(_ line: HAProxyLine) -> [RouteModification] {
        guard let removal = translateRemoveHeaderRule(line, arguments: line.actionArguments) else { return [] }
        diagnostics.add(.changed, line.origin, "the condition has no equivalent, so the header is always removed")
        return [RouteModification(when: .constant(true), apply: removal)]
    }

    func translateRemoveHeaderRule(_ line: HAProxyLine, arguments: [String]) -> ((inout Settings) -> Void)? {
        let name = String((arguments.first ?? "").filter { $0 != "^" }.prefix { $0 != ":" })
        let headersKey = Self.headersSettingName(line)
        let isRequest = headersKey == "request_headers"
        // The Host header cannot be removed, and headers that Apus sets itself already replace the client's values.
        guard !name.isEmpty,
            !isRequest || name.lowercased() != "host" && Self.headersSetByApus[name.lowercased()] == nil
        else {
            return nil
        }
        if line.removesHeadersByPattern, !(isRequest && name.lowercased().hasPrefix("x-forwarded-")) {
            diagnostics.add(
                .unprotected,
                line.text,
                at: line.position,
                "patterns are not supported: list each header name in \(headersKey).remove"
            )
            return nil
        }
        return { settings in
            Self.discardValues(ofHeader: name, under: headersKey, in: &settings)
            settings.append([.text(name)], to: [headersKey, "remove"])
        }
    }

    /// Discards the values that earlier rules have set or added for a header.
    private static func discardValues(ofHeader name: String, under headersKey: String, in settings: inout Settings) {
        for kind in ["set", "add"] {
            for entry in settings[[headersKey, kind]]?.settings.entries ?? []
            where entry.key.lowercased() == name.lowercased() {
                settings[[headersKey, kind, entry.key]] = nil
            }
        }
    }

    private static func removingHeader(_ name: String, from headerNames: Setting) -> Setting? {
        let rest = headerNames.elements.filter { $0.text?.lowercased() != name.lowercased() }
        return rest.isEmpty ? nil : .list(rest)
    }

    private func reportUnsupported(_ line: HAProxyLine) -> [RouteModification]? {
        diagnostics.add(
            line.keyword.contains("replace-") || marksRequests(line) ? .unprotected : .notImported,
            line.text,
            at: line.position,
            "unsupported rule: set request_headers, response_headers or rewrite for the routes"
        )
        return nil
    }

    /// The paths that a request-line regex may match, based on the literal prefix after the method.
    private static func pathCondition(forRegex pathRegex: String, ignoringCase: Bool) -> ConditionExpression {
        guard !pathRegex.contains("|"),
            let start = pathRegex.prefixMatch(of: compiledOnce(#/\^\([^()]*\) (\/[A-Za-z0-9_\/\-]*)(?=$|[^?*+{}])/#))?
                .output.1
        else { return .constant(true) }
        return .condition(.path, [StringMatchPattern(kind: .regexSearch, text: "^\(start)", ignoresCase: ignoringCase)])
    }

    /// Replaces an unsupported path rewrite with a 501, so that no backend receives a wrong path.
    private func changesReturning501(for line: HAProxyLine, when condition: ConditionExpression) -> [RouteModification]
    {
        let comment = diagnostics.add(
            .returns501,
            line.text,
            at: line.position,
            "unsupported rewrite: add a route with rewrite.path"
        )
        return [RouteModification(when: condition.simplified, replacementResponse: .notImplemented(comment))]
    }

    /// Translates an HAProxy rule that replaces a header value if a regex matches it.
    private func translateReplaceHeaderRule(_ line: HAProxyLine, arguments: [String], when: ConditionExpression)
        -> [RouteModification]?
    {
        guard arguments.count > 2, !when.hasUnknownCondition else { return reportUnsupported(line) }
        let name = arguments[0].lowercased()
        let text = arguments[2...].joined(separator: " ").unescapedReplacement.replacing(compiledOnce(#/\\(\d)/#)) {
            "${\($0.output.1)}"
        }
        guard let value = HAProxyFormatTranslator.translateFormatString(text, using: mapTranslator) else {
            return reportUnsupported(line)
        }
        let source = name == "host" ? "${host}" : "${header:\(name)}"
        let map = mapTranslator.generatedMaps.registerMap(
            key: source,
            matching: arguments[1],
            value: value,
            default: source,
            preferredName: "new-\(name)"
        )
        if name == "host" { return [RouteModification(when: when.simplified) { $0["rewrite.host"] = "${map:\(map)}" }] }
        let isPresent = ConditionExpression.condition(.header(name), [.anything])
        return [
            RouteModification(when: ConditionExpression.all([when, isPresent]).simplified) {
                $0[["request_headers", "set", arguments[0]]] = "${map:\(map)}"
            }
        ]
    }

    /// Extracts the path regex and replacement from a legacy request-line rewrite whose first group is the method.
    ///
    /// Returns nil for other rules.
    private static func pathRewrite(fromReqrep arguments: [String]) -> [String]? {
        guard arguments.count == 2,
            let parts = arguments[0].wholeMatch(of: compiledOnce(#/\^\((?:\[\^ :?\]|\.)[*+](\) \/| \/\))([^ ]*)/#))?
                .output
        else { return nil }
        // The regex's first group captures the method, and possibly the path's leading slash too. The replacement must
        // start by restoring both.
        let start = parts.1 == " /)" ? "\\1" : "\\1 /"
        guard arguments[1].hasPrefix(start) else { return nil }
        let target = arguments[1].dropFirst(start.count).replacing(compiledOnce(#/\\(\d)/#)) {
            "\\\((Int($0.output.1) ?? 1) - 1)"
        }
        let isPath = !target.contains("\\0") && !target.contains(" ")
        return isPath ? ["^/" + parts.2.replacing("[/]", with: "/"), "/" + target] : nil
    }

    /// Translates a rule that rewrites the whole path, or the part of it that a regex matches.
    private func translatePathRewriteRule(
        _ line: HAProxyLine,
        arguments: [String],
        when: ConditionExpression,
        isRegexReplace: Bool
    )
        -> [RouteModification]?
    {
        var change: SimplifiedPathRewrite?
        if isRegexReplace, arguments.count > 1 {
            // A regex that was copied from `reqrep` expects the space in a request line.
            if !arguments[0].contains("|"), arguments[0].contains(") /") {
                diagnostics.add(.unneeded, line.origin, "no path contains a space")
                return []
            }
            change = SimplifiedPathRewrite(
                arguments[0],
                arguments[1].unescapedReplacement.replacing(compiledOnce(#/\\(\d)/#)) { "$\($0.output.1)" }
            )
        } else if let match = (arguments.first ?? "").wholeMatch(
            of: compiledOnce(#/%\[(?:path|url|pathq),regsub\(\^([^,()\[\].*+?|$\\]*?)\/?,([^,)\\]*)(?:,[a-z]*)?\)\]/#)
        ) {
            let target = RouteMatchBuilder.withoutTrailingSlash(String(match.output.2))
            change = SimplifiedPathRewrite("^\(match.output.1)/(.*)$", (target == "/" ? "" : target) + "/$1")
        } else if let template = HAProxyFormatTranslator.translateFormatString(
            arguments.first ?? "",
            using: mapTranslator
        ), !when.hasUnknownCondition {
            return translateSetPathRule(template: template, when: when, keepsQuery: line.keyword.hasSuffix("path"))
        }
        guard let change, !when.hasUnknownCondition else { return changesReturning501(for: line, when: when) }
        let target = change.targetPath.replacing(compiledOnce(#/\$(\d)/#)) { "${\($0.output.1)}" }.replacing(
            "$uri",
            with: "${path}"
        )
        if change.newPrefix == nil, target == "${path}" { return [] }
        let captures = RewritePathRegexAndPrefix(captureRegex: change.pathRegex, replacedPrefix: change.replacedPrefix)
        return [
            RouteModification(
                when: when.simplified,
                pathCondition: change.condition,
                captures: captures,
                pathRewrite: change.kind
            ) {
                settings in
                if let prefix = change.newPrefix {
                    settings["rewrite.path_prefix"] = .text(prefix)
                } else {
                    settings["rewrite.path"] = .text(target)
                }
            }
        ]
    }

    /// Translates an HAProxy rule into a route modification that sets the request path and, optionally, the query.
    private func translateSetPathRule(template: String, when: ConditionExpression, keepsQuery: Bool)
        -> [RouteModification]
    {
        let query = HAProxyFormatTranslator.querySuffixTemplate(mapTranslator)
        let isKept = keepsQuery || template.hasSuffix(query)
        let text = template.hasSuffix(query) ? String(template.dropLast(query.count)) : template
        let parts = text.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        if text == "${path}", isKept { return [] }
        return [
            RouteModification(when: when.simplified, pathRewrite: .init(template: parts[0])) { settings in
                settings["rewrite.path"] = .text(parts[0])
                if parts.count == 2 || !isKept { settings["rewrite.query"] = .text(parts.count == 2 ? parts[1] : "") }
            }
        ]
    }
}

extension Settings {
    /// Gives the request modifications of an HAProxy `backendSettings` precedence, because its rules run after the frontend's.
    mutating func applyRequestOverrides(from backendSettings: Settings) {
        for key in ["rewrite.host", "rewrite.query"] { self[key] = backendSettings[key] ?? self[key] }
        let set = backendSettings["request_headers.set"]?.settings.entries ?? []
        let removed = backendSettings["request_headers.remove"]?.elements ?? []
        let names = Set((set.map(\.key) + removed.compactMap(\.text)).map { $0.lowercased() })
        guard !names.isEmpty else { return }
        for kind in ["set", "add"] {
            let all = self[["request_headers", kind]]?.settings.entries ?? []
            let own = backendSettings[["request_headers", kind]]?.settings.entries ?? []
            let kept =
                all.filter { !names.contains($0.key.lowercased()) } + own.filter { names.contains($0.key.lowercased()) }
            self[["request_headers", kind]] = kept.isEmpty ? nil : .mapping(Settings(entries: kept))
        }
        let others = (self["request_headers.remove"]?.elements ?? []).filter {
            !names.contains($0.text?.lowercased() ?? "")
        }
        self["request_headers.remove"] = (others + removed).isEmpty ? nil : .list(others + removed)
    }
}

extension String {
    fileprivate func trimmingSuffix(_ suffix: String) -> String {
        hasSuffix(suffix) ? String(dropLast(suffix.count)) : self
    }
}
