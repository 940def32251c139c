import Base
import ConfigurationReader

// Imports response rules that depend on the status or headers.

extension HAProxyRuleTranslator {
    /// Translates a line into `response_rules`.
    ///
    /// Returns nil if it is not such a rule.
    func translateResponseRule(_ line: HAProxyLine, when: ConditionExpression) -> [RouteModification]? {
        guard line.keyword.hasPrefix("http-response ") || line.keyword.hasPrefix("http-after-response ") else {
            return nil
        }
        let kind = line.keyword.split(separator: " ").last.map(String.init) ?? ""
        let words = line.actionArguments
        let parts = if case .all(let parts) = when { parts } else { [when] }
        let conditions = parts.filter(\.hasUnknownCondition)
        let isRule = ["set-status", "replace-header", "replace-value"].contains(kind)
        guard ["set-header", "add-header", "del-header"].contains(kind) && !conditions.isEmpty || isRule else {
            return nil
        }
        if line.removesHeader, words.count > 1 || responseMatch(conditions) == nil { return removingHeaderAlways(line) }
        guard let match = responseMatch(conditions), let change = responseChange(action: kind, arguments: words) else {
            diagnostics.add(
                line.overwritesHeader ? .unprotected : .notImported,
                line.text,
                at: line.position,
                "unsupported rule: set response_rules for the routes"
            )
            return []
        }
        var rule = change
        if !match.isEmpty { rule.entries.insert(.init(key: "match", value: .mapping(match)), at: 0) }
        let rest = parts.filter { !$0.hasUnknownCondition }
        let setting = Setting.mapping(rule)
        return [
            RouteModification(
                when: ConditionExpression.all(rest).simplified,
                apply: { $0.append([setting], to: ["response_rules"]) },
                fallbackIfDropped: line.removesHeader ? translateRemoveHeaderRule(line, arguments: words) : nil
            )
        ]
    }

    /// The modification that a rule makes to the response.
    private func responseChange(action: String, arguments: [String]) -> Settings? {
        guard let first = arguments.first else { return nil }
        var change = Settings()
        let value = HAProxyFormatTranslator.translateFormatString(
            arguments.dropFirst().joined(separator: " "),
            using: mapTranslator
        )
        // Apus's `response_rules` expand only environment variables, so a header value with other variables cannot be imported.
        if ["set-header", "add-header"].contains(action), value?.contains(compiledOnce(#/\$\{(?!env:)/#)) == true {
            return nil
        }
        switch action {
        case "set-status": change["status"] = Int(first).map { .text("\($0)") }
        case "del-header": change["headers.remove"] = .text(first)
        case "set-header": change[["headers", "set", first]] = value.map { .text($0) }
        case "add-header": change[["headers", "add", first]] = value.map { .text($0) }
        default:
            guard arguments.count > 2 else { return nil }
            let expression = StringMatchPattern(kind: .regexSearch, text: arguments[1]).regex
            let text = arguments[2...].joined(separator: " ").unescapedReplacement.replacing(compiledOnce(#/\\(\d)/#)) {
                "${\($0.output.1)}"
            }
            guard !text.contains("%[") else { return nil }
            change[["replace", first.lowercased()]] = ["regex": .text(expression), "with": .text(text)]
        }
        return change.isEmpty ? nil : change
    }

    /// Translates response conditions into a rule's `match`.
    ///
    /// Returns nil if any is unsupported.
    private func responseMatch(_ conditions: [ConditionExpression]) -> Settings? {
        var match = Settings()
        for condition in conditions {
            guard case .unknown(let text) = condition else { return nil }
            let arguments = text.split(separator: " ").map(String.init)
            let fetch = HAProxySampleFetch(arguments.first ?? "")
            let values = Array(arguments.dropFirst())
            switch fetch.name {
            case "status":
                let all = Self.statusPatterns(values)
                guard !all.isEmpty, match["status"] == nil else { return nil }
                match["status"] = all.count == 1 ? .text(all[0]) : .list(all.map { .text($0) })
            case "res.hdr", "shdr", "res.fhdr":
                let isFound = values.isEmpty || values == ["-m", "found"]
                guard isFound || values.count == 1 && fetch.matchMethod == nil else { return nil }
                guard match[["headers", fetch.argument.lowercased()]] == nil else { return nil }
                match[["headers", fetch.argument.lowercased()]] = isFound ? ["present": "true"] : .text(values[0])
            default: return nil
            }
        }
        return match
    }

    /// Statuses in Apus syntax: `404`, or `5xx` for `500:599` and `ge 500`.
    ///
    /// Empty if any cannot be expressed.
    private static func statusPatterns(_ values: [String]) -> [String] {
        if ["ge 500", "gt 499"].contains(values.joined(separator: " ")) { return ["5xx"] }
        if values == ["ge", "400"] { return ["4xx", "5xx"] }
        let written = values.compactMap { value -> String? in
            if let status = Int(value), 200...599 ~= status { return value }
            let hundreds = value.prefix(1)
            return value == "\(hundreds)00:\(hundreds)99" ? "\(hundreds)xx" : nil
        }
        return written.count == values.count ? written : []
    }
}
