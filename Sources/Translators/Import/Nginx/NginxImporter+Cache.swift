import ApusConfiguration
import ConfigurationReader

// Imports `proxy_cache`. The result never shares a response that nginx would not have shared.

extension NginxImporter {
    /// The request header that adds the custom parts of `proxy_cache_key` to Apus's key.
    private static let cacheVariantHeader: String = "X-Cache-Variant"
    /// The statuses that stand for `any` in `proxy_cache_valid`.
    private static let anyCachedStatuses: [Int] = [200, 203, 204, 301, 302, 303, 307, 308, 404, 410]
    /// The default of `inactive`, after which nginx deletes an unused response.
    private static let defaultInactiveSeconds: Int = 600

    /// Gives the route of a `proxy_pass` its cache, or a comment that says why it has none.
    func addCache(to route: inout ImportedRoute, in scope: NginxScope) {
        guard let cache = scope.lastDirective("proxy_cache"), cache.firstArgument != "off" else { return }
        guard scope.isOn("proxy_buffering", default: true) else {
            diagnostics.add(.unneeded, cache.text, at: cache.position, "nginx caches nothing with proxy_buffering off")
            return
        }
        do throws(ImportedCache.Unsupported) {
            let bypass: ConditionExpression = try cacheBypass(of: cache, in: scope)
            var settings: Settings = route.settings
            try applyIgnoredHeaders(to: &settings, in: scope)
            try applyCacheKey(to: &settings, in: scope)
            var lifetimes: Settings = Settings()
            lifetimes["ttl"] = cacheTTL(in: scope)
            addStaleWindows(to: &lifetimes, of: cache, in: scope)
            route.settings = settings
            route.cache = ImportedCache(lifetimes, bypass: bypass, origin: cache.origin, maps: generatedMaps)
        } catch {
            return route.comments.append(error.report(to: diagnostics))
        }
        diagnostics.add(
            .mayBreak,
            cache.origin,
            "X-Accel-Expires can only shorten a lifetime: have the backend send s-maxage, or set cache.ttl"
        )
        diagnostics.add(
            .mayBreak,
            cache.origin,
            "range requests store nothing, so a file that is only requested in ranges is never cached"
        )
        for bypass in scope.peek("proxy_cache_bypass")
        where !scope.peek("proxy_no_cache").contains(where: { $0.arguments == bypass.arguments }) {
            diagnostics.add(.mayBreak, bypass.origin, "a bypass does not refresh the cache: use apus purge")
        }
        let removed: [String] = route.settings["request_headers.remove"]?.allStrings ?? []
        if scope.requiresCredentials || !removed.contains(where: { ["*", "cookie"].contains($0.lowercased()) }) {
            reportBehaviorDifference(cache, ImportedCache.credentialsAdvice)
        }
        if let methods = scope.lastDirective("proxy_cache_methods"), methods.arguments.contains("POST") {
            reportBehaviorDifference(methods, "Apus caches only GET and HEAD; POST requests go to the backend")
        }
    }

    /// The requests for which nginx either does not read or does not write its cache.
    private func cacheBypass(of cache: NginxDirective, in scope: NginxScope) throws(ImportedCache.Unsupported)
        -> ConditionExpression
    {
        let variables: NginxCacheVariables = NginxCacheVariables(scope: scope)
        // Separate zones would be part of the key.
        let zone: String? = cacheZone(of: cache, in: scope)
        let isOff: ConditionExpression = variables.condition(on: cache.firstArgument) {
            ["", "off"].contains($0) ? .constant(true) : $0 == zone ? .constant(false) : .unknown($0)
        }
        var tests: [(NginxDirective, ConditionExpression)] = [(cache, isOff)]
        for directive in scope.allDirectives("proxy_cache_bypass") + scope.allDirectives("proxy_no_cache") {
            tests += directive.arguments.map { (directive, variables.isSet($0, at: directive.position)) }
        }
        var conditions: [ConditionExpression] = []
        for (directive, condition) in tests where !conditions.contains(condition) {
            if condition.hasUnknownCondition { throw .init(directive.origin, ImportedCache.bypassAdvice) }
            if variables.forwardingHeaders.finds(in: condition) {
                throw .init(directive.origin, ForwardingHeaderFinder.cacheAdvice)
            }
            conditions.append(condition)
        }
        return .any(conditions)
    }

    private func cacheZone(of cache: NginxDirective, in scope: NginxScope) -> String? {
        scope.possibleExpansions(of: cache.firstArgument).map(\.text).first {
            !["", "off"].contains($0) && !$0.contains("$")
        }
    }

    /// Makes the route store a response with `Set-Cookie` only if nginx both ignores and hides that header.
    private func applyIgnoredHeaders(to settings: inout Settings, in scope: NginxScope) throws(ImportedCache
        .Unsupported)
    {
        let removed: [Setting] = settings["response_headers.remove"]?.elements ?? []
        let others: [Setting] = removed.filter { $0.text?.lowercased() != "set-cookie" }
        var ignoresCookies: Bool = false
        for directive in scope.allDirectives("proxy_ignore_headers") {
            for name in directive.arguments where !name.lowercased().hasPrefix("x-accel-") {
                guard name.lowercased() == "set-cookie" else {
                    throw .init(
                        directive.origin,
                        "Apus always obeys \(name); correct it in the backend, then set 'cache'"
                    )
                }
                guard others != removed else {
                    let reason: String =
                        "Apus never shares Set-Cookie; add proxy_hide_header Set-Cookie and import again"
                    throw .init(directive.origin, reason)
                }
                ignoresCookies = true
            }
        }
        guard others != removed, !ignoresCookies else { return }
        // Unlike `response_headers.remove`, a response rule hides the cookie without making the response storable.
        settings["response_headers.remove"] = others.isEmpty ? nil : .list(others)
        let rule: Setting = [
            "match": ["headers": ["set-cookie": ["present": "true"]]], "headers": ["remove": "set-cookie"],
        ]
        settings.append([rule], to: ["response_rules"])
    }

    private func applyCacheKey(to settings: inout Settings, in scope: NginxScope) throws(ImportedCache.Unsupported) {
        guard let key = scope.lastDirective("proxy_cache_key") else { return }
        let variables: NginxCacheVariables = NginxCacheVariables(scope: scope)
        guard let templates = variables.templates(forKey: key.firstArgument) else {
            throw .init(
                key.origin,
                "this key has no equivalent; make the backend send Vary or private, then set 'cache'"
            )
        }
        if variables.forwardingHeaders.finds(in: templates) {
            throw .init(key.origin, ForwardingHeaderFinder.cacheAdvice)
        }
        if !templates.isEmpty {
            settings[["request_headers", "set", Self.cacheVariantHeader]] = .text(templates.joined(separator: ";"))
            reportBehaviorDifference(
                key,
                "backends get \(Self.cacheVariantHeader), which adds these values to Apus's key"
            )
        }
        let names: Set<String> = Set(
            scope.possibleExpansions(of: key.firstArgument).flatMap {
                NginxBuiltinVariables.variables(in: $0.text).map(\.name)
            }
        )
        if names.isDisjoint(with: ["request_uri", "args", "query_string"]) {
            reportBehaviorDifference(
                key,
                "Apus caches each query separately: drop unused parameters with rewrite.query"
            )
        }
    }

    /// Translates `proxy_cache_valid`, where the first directive that covers a status applies.
    private func cacheTTL(in scope: NginxScope) -> Setting? {
        var ttl: Settings = Settings()
        var seen: Set<Int> = []
        for valid in scope.allDirectives("proxy_cache_valid") {
            let words: [String] = valid.arguments.count == 1 ? ["200", "301", "302"] : valid.arguments.dropLast()
            let statuses: [Int] = words.compactMap(Int.init) + (words.contains("any") ? Self.anyCachedStatuses : [])
            let seconds: Int? = valid.arguments.last.flatMap(Self.seconds)
            if seconds == nil { diagnostics.add(.notImported, valid.text, at: valid.position, "unsupported value") }
            let lifetime: Setting? = seconds.flatMap(ImportedCache.duration)
            for status in statuses where seen.insert(status).inserted {
                if CacheSettings.allowsTTL(for: status) {
                    ttl["\(status)"] = lifetime
                } else if lifetime != nil {
                    reportBehaviorDifference(valid, "Apus never stores a \(status) response")
                }
            }
            guard words.contains("any") else { continue }
            if lifetime != nil {
                reportBehaviorDifference(valid, "errors other than 404 and 410 are not cached: add them to cache.ttl")
            }
            break
        }
        return ttl.entries.map(\.key) == ["200"] ? ttl["200"] : ttl.isEmpty ? nil : .mapping(ttl)
    }

    /// Translates `proxy_cache_use_stale`, which lasts for the zone's `inactive` time.
    private func addStaleWindows(to settings: inout Settings, of cache: NginxDirective, in scope: NginxScope) {
        let uses: [NginxDirective] = scope.allDirectives("proxy_cache_use_stale")
        let reasons: Set<String> = Set(uses.flatMap(\.arguments))
        guard let use = uses.first, !reasons.contains("off") else { return }
        let prefix: String = "keys_zone=\(cacheZone(of: cache, in: scope) ?? ""):"
        let path: NginxDirective? = scope.definitions("proxy_cache_path").first {
            $0.arguments.contains { $0.hasPrefix(prefix) }
        }
        let inactive: String? = path?.arguments.last { $0.hasPrefix("inactive=") }?.replacing("inactive=", with: "")
        let window: Setting? = ImportedCache.duration(
            seconds: inactive.flatMap(Self.seconds) ?? Self.defaultInactiveSeconds
        )
        if reasons.contains("updating") {
            settings["stale_while_revalidate"] = window
            if !scope.isOn("proxy_cache_background_update") {
                let advice: String =
                    "the request that starts a refresh gets the stale response too: consider a shorter stale_while_revalidate"
                reportBehaviorDifference(use, advice)
            }
        }
        let failures: Set<String> = reasons.subtracting(["updating", "http_403", "http_404"])
        if !failures.isEmpty { settings["stale_if_error"] = window }
        let usual: Set<String> = ["error", "timeout", "http_500", "http_502", "http_503", "http_504"]
        if !failures.isEmpty && !failures.isSuperset(of: usual) || !reasons.isDisjoint(with: ["http_403", "http_404"]) {
            reportBehaviorDifference(use, "stale_if_error covers exactly connection failures, timeouts, 429 and 5xx")
        }
    }

    private static func seconds(_ time: String) -> Int? {
        UnitConverter.parseMilliseconds(time, defaultUnitMilliseconds: 1_000).map { $0 / 1_000 }
    }
}
