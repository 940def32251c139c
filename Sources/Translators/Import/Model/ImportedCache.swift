import ApusConfiguration
import ConfigurationReader

/// A route's `cache` setting, with the requests that must not use it.
///
/// They stay together until the route has its final `match`, so that no other translation can lose only the bypass.
struct ImportedCache: Equatable {
    private let setting: Setting
    private let bypass: ConditionExpression
    private let origin: ImportedRoute.SourceDirective

    /// The reason why a cache cannot be imported without sharing other responses than the original.
    struct Unsupported: Error {
        let origin: ImportedRoute.SourceDirective
        let reason: String

        init(_ origin: ImportedRoute.SourceDirective, _ reason: String) {
            (self.origin, self.reason) = (origin, reason)
        }

        /// Records the diagnostic, and returns the comment for the route.
        func report(to diagnostics: ImportDiagnosticCollector) -> String {
            diagnostics.add(.notImported, origin.directive, at: origin.position, "the cache stays off: \(reason)")
        }
    }

    static let bypassAdvice: String =
        "this condition has no equivalent; set 'cache' on the route, after an uncached route for the excluded requests"
    static let credentialsAdvice: String =
        "Apus caches less: a request with cookies or other credentials needs a response with Cache-Control: public "
        + "and a lifetime; if the backend ignores cookies here, add cookie to request_headers.remove"

    init(
        _ settings: Settings,
        bypass: ConditionExpression,
        origin: ImportedRoute.SourceDirective,
        maps: GeneratedVariableMaps
    ) {
        self.setting = settings.isEmpty ? "true" : .mapping(settings)
        self.origin = origin
        self.bypass = bypass.replacingTests { test, isPositive in
            switch test.subject {
            // Another path in `match` would change the route's captures and the prefix that it rewrites.
            case .path:
                .condition(.map(maps.registerTest(test, on: "${path}", preferredName: "cache-path")), [.anything])
            case .method: Self.cacheableMethods(passing: test, isPositive: isPositive)
            default: nil
            }
        }
    }

    /// Reduces a test of the method to GET and HEAD, in a form that leaves no negation in the bypass.
    private static func cacheableMethods(passing test: RequestCondition, isPositive: Bool) -> ConditionExpression {
        let methods: [String] = ["GET", "HEAD"].filter { method in
            test.patterns.contains { $0.matches(method) ?? isPositive } == isPositive
        }
        let result: ConditionExpression =
            methods.count == 1 ? .condition(.method, [.exact(methods[0])]) : .constant(!methods.isEmpty)
        return isPositive ? result : .not(result)
    }

    /// Formats a lifetime within the range that Apus accepts, or returns nil if it is not positive.
    static func duration(seconds: Int) -> Setting? {
        let limit: Int = Int(CacheSettings.maxDuration.components.seconds)
        return seconds > 0 ? .text(UnitConverter.formattedDuration(min(seconds, limit))) : nil
    }

    /// Returns uncached copies of a route for the requests that bypass the cache, followed by the caching route.
    func routes(
        replacing route: ImportedRoute,
        on listener: ConditionExpression.ListenerInfo,
        diagnostics: ImportDiagnosticCollector
    ) -> [ImportedRoute] {
        guard route.isProxied else { return [route] }
        var last: ImportedRoute = route
        let builder: RouteMatchBuilder = RouteMatchBuilder(rejectsRequests: true, negatesWithRegex: true)
        guard let matches = builder.routeMatches(for: bypass.simplified(for: listener), within: route.match) else {
            last.comments.append(Unsupported(origin, Self.bypassAdvice).report(to: diagnostics))
            return [last]
        }
        if matches.contains(route.match) { return [route] }
        last.settings["cache"] = setting
        return matches.map { match in
            var uncached: ImportedRoute = route
            (uncached.match, uncached.comments) = (match, ["These requests bypass the cache."])
            return uncached
        } + [last]
    }
}

extension GeneratedVariableMaps {
    /// The name of a map that yields 1 if a template matches one of a test's patterns.
    func registerTest(_ test: RequestCondition, on key: String, preferredName: String) -> String {
        var settings: Settings = Settings(entries: [.init(key: "key", value: .text(key))])
        let regexes: [String] =
            test.patterns.contains(.anything) ? [".+"] : StringMatchPattern.regexes(matchingAnyOf: test.patterns)
        for regex in regexes { settings[["regex", "(?s)^(?:\(regex))$"]] = "1" }
        return registerMap(settings, preferredName: preferredName)
    }
}

extension ImportedRoute {
    /// Turns the cache off, because a setting that its key or bypass may depend on is invalid.
    mutating func dropCache(after error: ConfigurationError, diagnostics: ImportDiagnosticCollector) {
        guard settings["cache"] != nil else { return }
        settings["cache"] = nil
        let reason: String = "its key or bypass may depend on \(error.keyPath); correct that, then set 'cache'"
        if let origin { comments.append(ImportedCache.Unsupported(origin, reason).report(to: diagnostics)) }
    }
}
