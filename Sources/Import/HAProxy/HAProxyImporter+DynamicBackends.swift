import ApusConfiguration

// Imports `use_backend` rules whose backend name is computed from the request.

extension HAProxyImporter {
    /// The backends that a line can select, each with its condition.
    ///
    /// `fallback`: The steps for requests whose computed name matches no backend.
    func candidateBackends(_ line: HAProxyLine, fallback: [RoutingStep]) -> [(ConditionExpression, [RoutingStep])] {
        guard let name = line.arguments.first else { return [] }
        guard name.contains("%[") else { return [(.constant(true), routingSteps(toBackend: name, line))] }
        if let found = mapLookupRoute(name, line) ?? templatedPoolRoute(name, line) {
            return [found, (.constant(true), fallback)]
        }
        guard
            let match = name.wholeMatch(
                of: #/([^%]*)%\[(.+),map(?:_(str|beg|end|dom|reg|sub|dir))?\(([^,)]+)(?:,([^)]+))?\)\]([^%]*)/#
            )?.output,
            let subject = HAProxyFetch(String(match.2)).conditionSubject, let entries = readLines(of: String(match.4))
        else {
            let comment = remarks.add(.returns501, line.text, at: line.position, "add a route for each backend")
            return [(.constant(true), [.route(.constant(true), .notImplemented(comment))])]
        }
        let kinds: [Substring: Pattern.Kind] = ["beg": .prefix, "end": .suffix, "reg": .regexSearch, "sub": .substring]
        func backendSteps(_ value: some StringProtocol) -> [RoutingStep] {
            routingSteps(toBackend: "\(match.1)\(value)\(match.6)", line)
        }
        let routes = entries.compactMap { entry -> (ConditionExpression, [RoutingStep])? in
            let words = entry.split(whereSeparator: \.isWhitespace).map(String.init)
            guard words.count == 2 else { return nil }
            var patterns = [Pattern(kind: match.3.flatMap { kinds[$0] } ?? .exact, text: words[0])]
            if match.3 == "dom" { patterns.append(Pattern(kind: .suffix, text: "." + words[0])) }
            return (.condition(subject, patterns), backendSteps(words[1]))
        }
        return routes + [(.constant(true), match.5.map { backendSteps($0) } ?? fallback)]
    }

    /// A route that looks up its pool in a map per request, if the backends differ only in their servers.
    private func mapLookupRoute(_ name: String, _ line: HAProxyLine) -> (ConditionExpression, [RoutingStep])? {
        guard let sample = name.wholeMatch(of: #/%\[(.+)\]/#)?.output.1,
            let map = maps.mapName(of: HAProxyFetch(String(sample))), let values = maps.possibleValues(of: map),
            Set(values).allSatisfy({ hasOnlyServers($0, line) })
        else { return nil }
        var route = ImportedRoute.pool("${map:\(map)}")
        route.origin = line.origin
        let isFound = ConditionExpression.condition(.map(map), [.anything])
        return (maps.mapsByName[map]?["default"] == nil ? isFound : .constant(true), [.route(.constant(true), route)])
    }

    /// A route whose pool name includes a value from the request, if the backends differ only in their servers.
    private func templatedPoolRoute(_ name: String, _ line: HAProxyLine) -> (ConditionExpression, [RoutingStep])? {
        guard let template = HAProxyTemplate.template(name, maps),
            let parts = template.wholeMatch(of: #/([^$]*)\$\{map:([^}]+)\}([^$]*)/#)?.output
        else { return nil }
        let names = backendSections.keys.filter { $0.hasPrefix(parts.1) && $0.hasSuffix(parts.3) }
        guard !names.isEmpty, names.allSatisfy({ hasOnlyServers($0, line) }) else { return nil }
        var route = ImportedRoute.pool(template)
        route.origin = line.origin
        return (.condition(.map(String(parts.2)), [.anything]), [.route(.constant(true), route)])
    }

    /// Whether an HAProxy backend has servers but no rules, and its name is a valid pool name.
    private func hasOnlyServers(_ name: String, _ line: HAProxyLine) -> Bool {
        guard backendSections[name] != nil, Self.poolName(name) == name,
            case .route(.constant(true), let route)? = routingSteps(toBackend: name, line).first
        else { return false }
        return route.settings.isEmpty && route.isProxied
    }
}
