import Base
import ConfigurationReader

// Imports `set-src`, which takes the client IP from a header.

extension HAProxyImporter {
    /// Closes the routes that test the client IP after a `set-src` that Apus may not reproduce for every request.
    func closingAddressRules(in steps: [RoutingTreeNode], of section: HAProxySection) -> [RoutingTreeNode] {
        guard let line = section.lines.first(where: { $0.words.prefix(3).contains("set-src") }) else { return steps }
        // Rules before `set-src` test the proxy's address, which routes cannot.
        let earlier: [HAProxyLine] = section.lines.inEvaluationOrder.prefix { $0 != line }.filter {
            $0.words[0].hasSuffix("-request")
        }
        if clientIPHeader(of: section) != nil,
            !earlier.contains(where: {
                $0.textWithACLDefinitions(of: section).contains(compiledOnce(#/\{ src|LOCALHOST/#))
            })
        {
            return steps
        }
        let advice: String = "address rules could see another client IP: review trusted_proxies, then restore the rules"
        return steps.map {
            $0.closingAddressRules(maps: mapTranslator.mapsByName) {
                diagnostics.add(.denied, line.text, at: line.position, advice)
            }
        }
    }

    /// The `client_ip_header` for a frontend whose only `set-src` reads a custom header from certain networks.
    private func clientIPHeader(of section: HAProxySection) -> Setting? {
        let lines: [HAProxyLine] = section.lines.filter { $0.words.prefix(3).contains("set-src") }
        guard section.kind != "backend", lines.count == 1, lines[0].keyword == "http-request set-src",
            case .header(let name)? = HAProxySampleFetch(lines[0].arguments.first ?? "").requestAttribute,
            name != "x-forwarded-for"
        else { return nil }
        let tests: [ConditionExpression] = ruleTranslator(section).conditionParser.condition(of: lines[0]).conjuncts
            .filter { $0 != .condition(.header(name), [.anything]) }
        guard tests.count == 1, case .condition(let senders) = tests[0].simplified(for: .init()),
            senders.subject == .client, !senders.isNegated
        else { return nil }
        return ["name": .text(name), "from": .list(senders.patterns.map { .text($0.text) })]
    }

    /// Imports `http-request set-src`, which takes the client IP from a downstream proxy.
    func readTrustedProxies(of listener: inout ImportedConfig.Listener, _ section: HAProxySection) {
        for line in section.allLines(withKeyword: "option forwardfor") where line.arguments.contains("if-none") {
            importedConfig.passesForwardedHeaders = true
        }
        // A rule that sets the header only if it is absent relies on the proxy's value.
        for line in section.lines where line.keyword == "http-request set-header" {
            guard let name = line.arguments.first?.lowercased(),
                line.textWithACLDefinitions(of: section).lowercased().contains("(\(name))")
            else { continue }
            importedConfig.implicitlyUsedHeaders.insert(name)
        }
        guard let line = section.lines.last(where: { $0.keyword == "http-request set-src" }) else { return }
        line.receipt.consume()
        if let header = clientIPHeader(of: section) { return listener.settings["client_ip_header"] = header }
        let fetch: HAProxySampleFetch = HAProxySampleFetch(line.arguments.first ?? "")
        let field: RequestCondition.Subject? = fetch.requestAttribute
        guard [.header("x-forwarded-for"), .header("x-real-ip")].contains(field) else {
            diagnostics.add(
                .notImported,
                line.text,
                at: line.position,
                "set client_ip_header, with the networks that may send the header"
            )
            return
        }
        listener.settings["trusted_proxies"] = ImportedConfig.privateNetworks
        if case .condition(let condition) = ruleTranslator(section).conditionParser.condition(of: line).simplified,
            condition.subject == .client,
            !condition.isNegated
        {
            listener.settings["trusted_proxies"] = .list(condition.patterns.map { .text($0.text) })
        }
        if field == .header("x-real-ip") { return listener.settings["trusted_headers"] = "x-real-ip" }
        // The fetch reads the last address, unless it names an occurrence, which counts from the right if it is negative.
        let occurrence: Int = fetch.argument.split(separator: ",").dropFirst().first.flatMap { Int($0) } ?? -1
        if (-64..<0).contains(occurrence) {
            listener.settings["trusted_hops"] = .text("\(-occurrence)")
        } else {
            diagnostics.add(.changed, line.origin, "Apus takes the last address that is not in trusted_proxies")
        }
    }
}
