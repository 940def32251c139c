import ApusConfiguration

extension HAProxyRuleTranslator {
    /// The rate limit of a rule that denies clients with too many requests; nil for other rules.
    func translateRateLimitRule(_ line: HAProxyLine, when: ConditionExpression) -> [RouteModification]? {
        let names = ["deny", "tarpit", "reject", "silent-drop"].map { "http-request \($0)" }
        guard names.contains(line.keyword) || line.keyword.hasPrefix("tcp-request") else { return nil }
        let parts = if case .all(let parts) = when { parts } else { [when] }
        let unknown = parts.compactMap { if case .unknown(let text) = $0 { text } else { nil } }
        let others = parts.filter { if case .unknown = $0 { false } else { true } }
        guard !unknown.isEmpty, unknown.allSatisfy({ $0.contains(#/^(sc\d?_|src_|table_)/#) }),
            !ConditionExpression.all(others).hasUnknownCondition
        else {
            return nil
        }
        let status = line.words.firstIndex(of: "deny_status").flatMap { line.words.dropFirst($0 + 1).first } ?? "403"
        if section.listenerKind == .http, status != "429" {
            diagnostics.add(
                .changed,
                line.text,
                at: line.position,
                "in Apus, requests over the limit get 429, not \(status)"
            )
        }
        if unknown.count == 1,
            let limit = translateConnectionLimit(fromACL: unknown[0], of: line, otherConditions: others)
        {
            return [limit]
        }
        guard unknown.count == 1, let rate = rateLimitSetting(forACL: unknown[0]) else {
            diagnostics.add(
                .notImported,
                line.text,
                at: line.position,
                "unsupported limit: set rate_limit or client_limit"
            )
            return []
        }
        return [
            RouteModification(when: ConditionExpression.all(others).simplified, restrictsAccess: true) { settings in
                // A route supports only one rate limit, so keep the stricter one.
                if let other = settings["rate_limit"], other.requestsPerMillisecond < rate.requestsPerMillisecond {
                    return
                }
                settings["rate_limit"] = rate
            }
        ]
    }

    private func rateLimitSetting(forACL text: String) -> Setting? {
        guard
            let match = text.wholeMatch(
                of: #/(?:sc\d?_|src_)http_req_rate(?:\(([^)]*)\))?\s+(?:-m int )?(gt|ge) (\d+)/#
            ),
            let count = Int(match.output.3)
        else { return nil }
        let table = match.output.1?.split(separator: ",").last.map(String.init) ?? ""
        let period =
            ratePeriodsByStickTable[table] ?? ratePeriodsByStickTable[section.name] ?? ratePeriodsByStickTable.values
            .sorted().first
            ?? "10s"
        let requests = match.output.2 == "gt" ? count : count - 1
        return [
            "requests": .text("\(requests)"),
            "per": DirectiveValueConverter.haproxyDuration.convert([period]) ?? "10s",
            "key": rateLimitKey(forACL: match.output.0, fetchArgument: match.output.1),
        ]
    }

    /// Returns what an imported rate limit counts by, such as the client IP or a header, from HAProxy's matching `track-sc` rule.
    private func rateLimitKey(forACL aclText: Substring, fetchArgument: Substring?) -> Setting {
        let number = aclText.firstMatch(of: #/^sc(\d)_/#)?.output.1 ?? fetchArgument?.prefix { $0.isNumber } ?? ""
        guard !aclText.hasPrefix("src_"),
            let line = section.lines.first(where: { $0.words.contains("track-sc\(number)") }),
            let sample = line.words.firstIndex(of: "track-sc\(number)").flatMap({ line.words.dropFirst($0 + 1).first })
        else { return "client_ip" }
        let fetch = HAProxySampleFetch(sample)
        switch fetch.requestAttribute {
        case .client: return "client_ip"
        case .path: return "path"
        case .header(let name) where !fetch.name.hasSuffix("_ip"): return ["header": .text(name)]
        case .cookie(let name): return ["cookie": .text(name)]
        default: break
        }
        if let name = HAProxyFormatTranslator.variableName(of: fetch, mapTranslator) { return .text("${\(name)}") }
        diagnostics.add(.changed, line.text, at: line.position, "unsupported rate limit key: Apus uses the client IP")
        return "client_ip"
    }
}

extension Setting {
    /// The request rate that a limit allows, for comparing limits.
    fileprivate var requestsPerMillisecond: Double {
        let count = settings["requests"]?.text.flatMap(Double.init) ?? 0
        let period =
            settings["per"]?.text.flatMap { UnitConverter.parseMilliseconds($0, defaultUnitMilliseconds: 1_000) }
            ?? 1_000
        return count / Double(max(period, 1))
    }
}
