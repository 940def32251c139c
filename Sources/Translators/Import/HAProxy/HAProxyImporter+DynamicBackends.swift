import Base
import ConfigurationReader

// Imports `use_backend` rules whose backend name is computed from the request.

extension HAProxyImporter {
    /// The backends that a line can select, each with its condition.
    ///
    /// `fallback`: The steps for requests whose computed name matches no backend.
    func selectableBackends(for line: HAProxyLine, isHTTP: Bool, fallbackSteps fallback: [RoutingTreeNode]) -> [(
        ConditionExpression, [RoutingTreeNode]
    )] {
        guard let name = line.arguments.first else { return [] }
        guard name.contains("%[") else { return [(.constant(true), routingSteps(toBackend: name, line))] }
        let serverName: RequestCondition.Subject = isHTTP ? .map(mapTranslator.serverNameMap) : .serverName
        if let parts = name.wholeMatch(of: compiledOnce(#/([^%]*)%\[(?:ssl_fc|req[._]ssl)_sni(?:,lower)?\]([^%]*)/#))?
            .output
        {
            return backendSectionsByName.keys.sorted().compactMap { backend in
                let host: Substring = backend.dropFirst(parts.1.count).dropLast(parts.2.count)
                guard backend == "\(parts.1)\(host)\(parts.2)", !host.isEmpty else { return nil }
                return (.condition(serverName, [.exact(String(host))]), routingSteps(toBackend: backend, line))
            } + [(.constant(true), fallback)]
        }
        if isHTTP || !name.contains("_sni"),
            let found = routeSelectingPoolByMap(backendExpression: name, line)
                ?? routeWithTemplatedPoolName(backendExpression: name, line)
        {
            return [found, (.constant(true), fallback)]
        }
        guard
            let match = name.wholeMatch(
                of: compiledOnce(
                    #/([^%]*)%\[(.+),map(?:_(str|beg|end|dom|reg|sub|dir))?\(([^,)]+)(?:,([^)]+))?\)\]([^%]*)/#
                )
            )?.output,
            let subject = HAProxySampleFetch(String(match.2)).requestAttribute,
            let entries = readLines(of: String(match.4))
        else {
            let comment = diagnostics.add(
                .returns501,
                line.text,
                at: line.position,
                "unsupported backend name expression: add a route for each backend"
            )
            return [(.constant(true), [.route(.constant(true), .notImplemented(comment))])]
        }
        let kinds: [Substring: StringMatchPattern.Kind] = [
            "beg": .prefix, "end": .suffix, "reg": .regexSearch, "sub": .substring,
        ]
        func backendSteps(_ value: some StringProtocol) -> [RoutingTreeNode] {
            routingSteps(toBackend: "\(match.1)\(value)\(match.6)", line)
        }
        let routes = entries.compactMap { entry -> (ConditionExpression, [RoutingTreeNode])? in
            let words = entry.split(whereSeparator: \.isWhitespace).map(String.init)
            guard words.count == 2 else { return nil }
            var patterns = [StringMatchPattern(kind: match.3.flatMap { kinds[$0] } ?? .exact, text: words[0])]
            if match.3 == "dom" { patterns.append(StringMatchPattern(kind: .suffix, text: "." + words[0])) }
            return (.condition(subject == .serverName ? serverName : subject, patterns), backendSteps(words[1]))
        }
        return routes + [(.constant(true), match.5.map { backendSteps($0) } ?? fallback)]
    }

    /// Translates a `use_backend` map lookup into one route that selects its pool from an Apus map.
    ///
    /// Returns nil if any HAProxy backend in the map has backend-level rules, which one route could not express.
    private func routeSelectingPoolByMap(backendExpression: String, _ line: HAProxyLine) -> (
        ConditionExpression, [RoutingTreeNode]
    )? {
        guard let sample = backendExpression.wholeMatch(of: compiledOnce(#/%\[(.+)\]/#))?.output.1,
            let map = mapTranslator.mapName(of: HAProxySampleFetch(String(sample))),
            let values = mapTranslator.possibleValues(ofMap: map),
            Set(values).allSatisfy({ isBackendWithoutRules(named: $0, referencedBy: line) })
        else { return nil }
        var route = ImportedRoute.proxying(toPool: "${map:\(map)}")
        route.origin = line.origin
        let isFound = ConditionExpression.condition(.map(map), [.anything])
        return (
            mapTranslator.mapsByName[map]?["default"] == nil ? isFound : .constant(true),
            [.route(.constant(true), route)]
        )
    }

    /// Translates a `use_backend` name that contains a value from the request into one route with a templated pool name.
    ///
    /// Returns nil if any matching HAProxy backend has backend-level rules, which one route could not express.
    private func routeWithTemplatedPoolName(backendExpression: String, _ line: HAProxyLine) -> (
        ConditionExpression, [RoutingTreeNode]
    )? {
        guard let template = HAProxyFormatTranslator.translateFormatString(backendExpression, using: mapTranslator),
            let parts = template.wholeMatch(of: compiledOnce(#/([^$]*)\$\{map:([^}]+)\}([^$]*)/#))?.output
        else { return nil }
        let names = backendSectionsByName.keys.filter { $0.hasPrefix(parts.1) && $0.hasSuffix(parts.3) }
        guard !names.isEmpty, names.allSatisfy({ isBackendWithoutRules(named: $0, referencedBy: line) }) else {
            return nil
        }
        var route = ImportedRoute.proxying(toPool: template)
        route.origin = line.origin
        return (.condition(.map(String(parts.2)), [.anything]), [.route(.constant(true), route)])
    }

    /// Whether an HAProxy backend has servers but no rules, and its name is a valid pool name.
    private func isBackendWithoutRules(named name: String, referencedBy line: HAProxyLine) -> Bool {
        guard backendSectionsByName[name] != nil, Self.poolName(forSection: name) == name,
            case .route(.constant(true), let route)? = routingSteps(toBackend: name, line).first
        else { return false }
        return route.settings.isEmpty && route.isProxied
    }
}
