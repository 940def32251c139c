import ConfigurationReader

// Finds the rules on forwarding headers that matter only behind a trusted proxy.

extension HAProxyRuleTranslator {
    /// The effects of a line on forwarding headers that ``translateHeaderOrPathRule(_:when:)`` leaves out.
    func forwardingRules(of line: HAProxyLine, when: ConditionExpression) -> [ForwardingRule] {
        let words: [String] = line.actionArguments
        if line.keyword == "option forwardfor" {
            let appends: Bool = !words.contains("header") && !words.contains("if-none")
            return appends ? [ForwardingRule(header: .addresses, appends: true, origin: line.origin)] : []
        }
        let name: String = String((words.first ?? "").drop { $0 == "^" }.prefix { $0 != ":" }).lowercased()
        // A rule that tests the header itself supplies a missing value, as Apus does.
        var testsHeader: Bool = false
        _ = when.replacingTests { test, isPositive in
            if test.subject == .header(name), !isPositive { testsHeader = true }
            return nil
        }
        guard !testsHeader else { return [] }
        switch line.keyword {
        case "http-request del-header", "reqdel", "reqidel":
            guard let header = ForwardingRule.Header(name: name) else {
                // A pattern covers headers that have no rule here, so it is reported as one with an unknown condition.
                let isPattern: Bool = name.hasPrefix("x-forwarded-") && line.removesHeadersByPattern
                let isTrusted: Bool = ["x-forwarded-for", "x-forwarded-proto"].contains { $0.hasPrefix(name) }
                return isPattern
                    ? [ForwardingRule(header: isTrusted ? .scheme : .host, when: .unknown(name), origin: line.origin)]
                    : []
            }
            return [ForwardingRule(header: header, when: when, origin: line.origin)]
        case "http-request set-header", "http-request add-header":
            guard let header = ForwardingRule.Header(name: name), words.count > 1 else { return [] }
            let text: String = words[1...].joined(separator: " ")
            let value: String? = HAProxyFormatTranslator.translateFormatString(text, using: mapTranslator)
            guard
                value == nil || value == Self.headersSetByApus[name] || header == .scheme && line.readsTLSState
                    || when.hasUnknownCondition
            else { return [] }
            let isUsual: Bool = value == Self.headersSetByApus[name] && (header != .host || !text.contains(","))
            let appends: Bool = header == .addresses && line.keyword.hasSuffix("add-header")
            return [
                ForwardingRule(
                    header: header,
                    value: isUsual ? nil : value,
                    appends: appends,
                    when: when,
                    origin: line.origin
                )
            ]
        default: return []
        }
    }
}

extension HAProxyLine {
    /// Whether the rule's value or condition depends on the connection's use of TLS.
    var readsTLSState: Bool {
        words.contains { $0.contains("ssl_fc") }
    }

    /// Whether a rule that removes headers names them by a prefix or a regex.
    var removesHeadersByPattern: Bool {
        let name: Substring = (arguments.first ?? "").prefix { $0 != ":" }
        return actionArguments.contains("-m") && actionArguments.last != "str"
            || keyword.hasSuffix("del") && name.contains { "*+?[(|".contains($0) }
    }
}
