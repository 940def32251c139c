import Base
import ConfigurationReader

/// Translates `map` and `geo` blocks into Apus maps.
enum NginxMapTranslator {
    /// Parameters of `map` that need no translation.
    private static let ignoredParameters: Set = ["hostnames", "volatile"]

    /// Translates the supported `map` and `geo` blocks into Apus maps, keyed by the variable that each defines.
    ///
    /// A map is translated after the maps that it references, so maps that form a cycle are omitted.
    static func translateAll(in block: [NginxDirective], _ scope: NginxScope) -> [String: Settings] {
        var scope = scope
        var open = block.filter { ["map", "geo"].contains($0.name) && $0.block != nil && !$0.arguments.isEmpty }
        while true {
            let count = open.count
            open.removeAll { directive in
                let settings = directive.name == "map" ? translateMap(directive, scope) : translateGeo(directive, scope)
                guard let settings, let variable = directive.arguments.last else { return false }
                scope.addMap(settings, for: String(variable.drop { $0 == "$" }))
                return true
            }
            if open.count == count { return scope.mapsByVariable }
        }
    }

    /// The name of the Apus map that computes an nginx variable.
    static func mapName(of variable: String) -> String { NameSanitizer.sanitize(variable) }

    private static func translateMap(_ map: NginxDirective, _ scope: NginxScope) -> Settings? {
        guard map.arguments.count == 2, let key = lookupKeyTemplate(map, scope) else { return nil }
        let entries = (map.block ?? []).filter { !ignoredParameters.contains($0.name) || !$0.arguments.isEmpty }
        let hasHosts = map.block?.contains { $0.name == "hostnames" && $0.arguments.isEmpty } ?? false
        var settings = Settings(entries: [.init(key: "key", value: .text(key))])
        var text = NginxVariableTranslator(scope: scope)
        for entry in entries {
            let isRegex = entry.name.hasPrefix("~")
            text.assumesRegexCapturesExist = isRegex
            guard entry.arguments.count == 1, let value = text.translateVariables(in: entry.firstArgument) else {
                return nil
            }
            if entry.name == "default" {
                settings["default"] = .text(value)
            } else if isRegex {
                let ignoresCase = entry.name.hasPrefix("~*")
                let expression = (ignoresCase ? "(?i)" : "") + entry.name.drop { $0 == "~" || $0 == "*" }
                settings[["regex", expression]] = .text(value)
            } else {
                let name = entry.name.hasPrefix("\\") ? String(entry.name.dropFirst()) : entry.name
                guard let keys = hasHosts ? hostPatterns(name) : [name] else { return nil }
                for key in keys { settings[[hasHosts ? "hosts" : "exact", key]] = .text(value) }
            }
        }
        // nginx matches map keys case-insensitively, except for regexes.
        let keys = settings["exact"]?.settings.entries.map(\.key) ?? []
        if keys.contains(where: { $0.contains(where: \.isLetter) }) { settings["ignore_case"] = "true" }
        return settings.entries.count > 1 ? addingCatchAllEntry(settings) : nil
    }

    /// Converts the lookup key of an nginx `map` (its first argument) to an Apus template, or returns nil if it is unsupported.
    private static func lookupKeyTemplate(_ map: NginxDirective, _ scope: NginxScope) -> String? {
        if ignoresQuery(map) { return "${path}" }
        let key = NginxVariableTranslator(scope: scope).translateVariables(in: map.firstArgument)
        return key.flatMap { $0.contains("${") ? $0 : nil }
    }

    /// Whether a map on `$request_uri` is reduced to the path, because none of its entries names the query.
    static func ignoresQuery(_ map: NginxDirective) -> Bool {
        map.firstArgument == "$request_uri"
            && !(map.block ?? []).contains { entry in
                entry.name.hasPrefix("~")
                    ? entry.name.contains(compiledOnce(#/\\\?|\[[^\]]*\?|[=&]/#)) : entry.name.contains("?")
            }
    }

    /// Converts an nginx hostname pattern to Apus host patterns, or returns nil for an unsupported one such as `www.*`.
    private static func hostPatterns(_ name: String) -> [String]? {
        if name.hasSuffix("*") { return nil }
        return name.hasPrefix(".") ? [String(name.dropFirst()), "*" + name] : [name]
    }

    private static func translateGeo(_ geo: NginxDirective, _ scope: NginxScope) -> Settings? {
        let source = geo.arguments.count == 2 ? geo.firstArgument : "$remote_addr"
        guard let key = NginxVariableTranslator(scope: scope).translateVariables(in: source), key.contains("${") else {
            return nil
        }
        var settings = Settings(entries: [.init(key: "key", value: .text(key))])
        for entry in NginxGeoBlock(geo).entries {
            guard entry.arguments.count == 1, !entry.firstArgument.contains("$") else { return nil }
            if entry.name == "default" {
                settings["default"] = .text(entry.firstArgument)
            } else {
                settings[["networks", CIDRNotation.clearingHostBits(entry.name)]] = .text(entry.firstArgument)
            }
        }
        return addingCatchAllEntry(settings)
    }

    /// Adds a catch-all entry to a map that has only a default, because Apus requires at least one lookup table per
    /// map.
    private static func addingCatchAllEntry(_ settings: Settings) -> Settings {
        var settings = settings
        if ["exact", "hosts", "networks", "regex"].allSatisfy({ settings[$0] == nil }) {
            settings["regex"] = ["^": settings["default"] ?? ""]
        }
        return settings
    }
}
