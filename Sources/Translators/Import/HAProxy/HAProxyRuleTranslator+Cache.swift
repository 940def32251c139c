import Base
import ConfigurationReader

// Imports `cache-use` and `cache-store`. A route caches only the requests for which HAProxy runs both.

extension HAProxyRuleTranslator {
    /// The default of `max-age` in a `cache` section.
    private static let defaultMaxAgeSeconds: Int = 60
    /// The headers from which HAProxy decides whether to cache.
    private static let cachingHeaders: Set<String> = ["authorization", "cache-control", "expires", "pragma", "vary"]

    /// Gives the proxying routes the section's cache, or a comment that says why they have none.
    func addingCache(to steps: [RoutingTreeNode]) -> [RoutingTreeNode] {
        let uses: [HAProxyLine] = section.allLines(withKeyword: "http-request cache-use")
        guard let first = uses.first else { return steps }
        var cache: ImportedCache?
        var comments: [String] = []
        do throws(ImportedCache.Unsupported) {
            cache = try translateCache(uses, origin: first.origin)
        } catch {
            comments = [error.report(to: diagnostics)]
        }
        return steps.map {
            $0.changingRoutes { route in
                guard route.isProxied, route.cache == nil else { return }
                route.cache = cache
                route.comments += comments
            }
        }
    }

    private func translateCache(_ uses: [HAProxyLine], origin: ImportedRoute.SourceDirective)
        throws(ImportedCache.Unsupported) -> ImportedCache
    {
        let stores: [HAProxyLine] = section.allLines(withKeyword: "http-response cache-store")
        var cached: [ConditionExpression] = []
        var maxAges: Set<Int> = []
        for use in uses {
            let name: String? = use.arguments.first
            let own: [HAProxyLine] = stores.filter { $0.arguments.first == name }
            guard !own.isEmpty,
                let cache = importer.writtenSections.last(where: { $0.kind == "cache" && $0.name == name })
            else {
                throw .init(
                    use.origin,
                    "add its cache section and a cache-store rule beside this one, and import again"
                )
            }
            let maxAge: String? = cache.lastLine(withKeyword: "max-age")?.arguments.first
            maxAges.insert(maxAge.map { Int($0) ?? 0 } ?? Self.defaultMaxAgeSeconds)
            cached.append(.all([try cacheCondition(of: use), .any(try own.map(cacheCondition))]))
        }
        var settings: Settings = Settings()
        settings["max_ttl"] = maxAges.min().flatMap(ImportedCache.duration)
        guard !settings.isEmpty else { throw .init(origin, "its max-age is not a positive number; set cache.max_ttl") }
        var differences: [String] = [
            ImportedCache.credentialsAdvice,
            "Apus caches less: a response with ETag or Last-Modified but no lifetime needs cache.ttl",
            "Apus also stores redirects, 404s, large bodies, any Vary and Pragma: no-cache "
                + "if the backend gives them a lifetime: send Cache-Control: private to prevent that",
        ]
        if maxAges.count > 1 { differences.append("the shortest max-age applies: add routes with their own max_ttl") }
        for advice in differences { diagnostics.add(.changed, origin.directive, at: origin.position, advice) }
        let excluded: ConditionExpression = HAProxyConditionParser.matchingListElements(in: .not(.any(cached)))
        return ImportedCache(
            settings,
            bypass: .any([builtinBypass, excluded]),
            origin: origin,
            maps: mapTranslator.generatedMaps
        )
    }

    /// The requests that HAProxy never serves from its cache.
    private var builtinBypass: ConditionExpression {
        let reload: String = mapTranslator.generatedMaps.registerMap(
            key: "${header:cache-control} ${header:pragma}",
            matching: "(?i)no-cache|no-store|max-age|max-stale|min-fresh",
            value: "1",
            preferredName: "cache-reload"
        )
        return .any([.condition(.header("authorization"), [.anything]), .condition(.map(reload), [.anything])])
    }

    /// The condition under which HAProxy runs a cache rule.
    private func cacheCondition(of line: HAProxyLine) throws(ImportedCache.Unsupported) -> ConditionExpression {
        let own: [HAProxyLine] = section.lines.prefix { $0 != line }.filter { $0.words[0] == line.words[0] }
        let earlier: [HAProxyLine] = own + rulesOfOtherSections(before: line)
        for rule in earlier {
            let isCachingHeader: Bool = Self.cachingHeaders.contains(rule.arguments.first?.lowercased() ?? "")
            // Without a request's header, HAProxy only caches more.
            if isCachingHeader && rule.keyword != "http-request del-header"
                || rule.keyword == "http-response set-status"
            {
                throw .init(
                    rule.origin,
                    "Apus caches by the unchanged message; move this rule to the backend, then set 'cache'"
                )
            }
        }
        var conditions: [ConditionExpression] = []
        for rule in own.filter({ $0.keyword.hasSuffix(" allow") }) + [line] {
            let condition: ConditionExpression = conditionParser.condition(of: rule)
            guard !condition.hasUnknownCondition, !rule.dependsOnChanges(by: earlier, in: section),
                rule.words[0] == "http-request" || readsOnlyLastingValues(rule)
            else { throw .init(rule.origin, ImportedCache.bypassAdvice) }
            if ForwardingHeaderFinder(mapsByName: mapTranslator.mapsByName).finds(in: condition) {
                throw .init(rule.origin, ForwardingHeaderFinder.cacheAdvice)
            }
            conditions.append(rule == line ? condition : .not(condition))
        }
        return .all(conditions)
    }

    /// The frontends' rules that precede a backend's request rule, or the backends' that precede a frontend's response rule.
    private func rulesOfOtherSections(before line: HAProxyLine) -> [HAProxyLine] {
        importer.writtenSections.filter { other in
            let (front, back): (HAProxySection, HAProxySection) =
                line.words[0] == "http-request" ? (other, section) : (section, other)
            return other.position != section.position && back.hasServers
                && front.lines.contains {
                    $0.keyword.hasSuffix("_backend") && ($0.arguments.first == back.name || $0.text.contains("%["))
                }
        }.flatMap(\.lines).filter { $0.words[0] == line.words[0] }
    }

    /// Whether a response rule tests only values that outlast the request; HAProxy's other request fetches fail there.
    private func readsOnlyLastingValues(_ rule: HAProxyLine) -> Bool {
        let written: HAProxySection = importer.writtenSections.first { $0.position == section.position } ?? section
        let text: String = (written.lines.first { $0.position == rule.position } ?? rule).textWithACLDefinitions(
            of: written
        )
        return !text.contains(compiledOnce(#/\{ (?!var\((txn|sess)\.|src |ssl_fc |method )/#))
    }
}

extension HAProxyImporter {
    /// Reports the lines of a `cache` section that are not translated.
    func reportCacheLines(of section: HAProxySection) {
        let advice: [String: String] = [
            "max-object-size": "a body may take a sixteenth of node.cache_memory, up to 16MiB",
            "process-vary": "Apus always stores a response for each variant",
            "max-secondary-entries": "only node.cache_memory limits the variants",
        ]
        for line in section.lines
        where !["total-max-size", "max-age"].contains(line.keyword) && line.text != "process-vary on" {
            let known: String? = advice[line.keyword]
            diagnostics.add(
                known == nil ? .notImported : .changed,
                line.text,
                at: line.position,
                known ?? "has no equivalent"
            )
        }
    }

    /// Sizes the node's cache like all `cache` sections together.
    func readCacheMemory() {
        guard importedConfig.listeners.contains(where: { $0.routes.contains { $0.settings["cache"] != nil } }) else {
            return
        }
        let megabytes: Int = writtenSections.filter { $0.kind == "cache" }.reduce(0) { sum, cache in
            sum + Int(cache.lastLine(withKeyword: "total-max-size")?.arguments.first.flatMap { UInt16($0) } ?? 0)
        }
        if megabytes > 0 { importedConfig.settings["node.cache_memory"] = .text("\(megabytes)MiB") }
    }
}
