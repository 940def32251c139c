package import ApusConfiguration

/// A map and its tables, compiled for request lookups.
package struct CompiledMap: Sendable {
    let name: String
    private let keyTemplate: CompiledTemplate
    private let tables: [MapTable]
    fileprivate let defaultValue: MapValue

    /// Creates a map from its tables, in configuration order.
    package init?(_ map: ValueMap, tables: [MapTable]) {
        // Validation guarantees that the key contains a variable.
        guard let key = CompiledTemplate(map.key, for: .text) else { return nil }
        self.name = map.name
        self.keyTemplate = key
        self.tables = tables
        self.defaultValue = MapValue(map.fallback.utf8)
    }

    fileprivate struct LookupResult {
        let value: MapValue
        /// The capture ranges in the key, for a regex entry.
        var groups: [Range<Int>] = []
    }

    /// Whether lookups are expensive enough to cache.
    fileprivate var hasRegexTables: Bool { self.tables.contains(where: \.usesRegexes) }
    /// A counter that changes whenever lookup results may have changed.
    fileprivate var version: Int { self.tables.reduce(0) { $0 + $1.version } }

    fileprivate func keyTemplate(of values: TemplateValues) -> [UInt8] {
        var key: [UInt8] = []
        self.keyTemplate.write(values.valuesForMapLookup, to: &key)
        return key
    }

    /// The groups that a regex map entry captured from the lookup key, if any.
    fileprivate func captures(of found: LookupResult, in key: [UInt8], _ values: TemplateValues) -> RegexCaptures? {
        guard !found.groups.isEmpty else { return nil }
        var text = self.keyTemplate.normalized(values.valuesForMapLookup)
        // The key can differ on re-expansion: a nested map yields its default once the budget is exhausted.
        if text.bytes != key {
            text = NormalizedText()
            text.append(text: key)
        }
        return RegexCaptures(found.groups, in: text)
    }

    /// Looks up a key; nil if the budget is exceeded.
    fileprivate func find(_ key: [UInt8], _ budget: MatchBudget) -> LookupResult? {
        key.withUnsafeBytes { key in
            for table in self.tables {
                switch table.currentIndex.find(key, budget) {
                case .none: continue
                case .value(let value, let groups): return LookupResult(value: value, groups: groups)
                case .overBudget: return nil
                }
            }
            return LookupResult(value: self.defaultValue)
        }
    }
}

package final class CompiledMaps: Sendable {
    private let maps: [String: CompiledMap]

    /// Returns nil if there are no maps.
    package init?(_ maps: [CompiledMap]) {
        guard !maps.isEmpty else { return nil }
        self.maps = Dictionary(maps.map { ($0.name, $0) }, uniquingKeysWith: { first, _ in first })
    }

    fileprivate subscript(name: String) -> CompiledMap? { self.maps[name] }
}

/// Evaluates maps for the requests of one event loop, to which it is confined.
package final class MapEvaluator {
    private struct CachedLookup {
        let key: [UInt8]
        let version: Int
        let found: CompiledMap.LookupResult
    }

    private let maps: CompiledMaps
    /// The current request's budget, shared with route matching.
    package let budget: MatchBudget
    /// The last lookup in each regex map, by name.
    ///
    /// Routes, templates and limits often repeat a lookup within one request.
    private var cachedLookups: [String: CachedLookup] = [:]

    /// Creates an evaluator that uses the event loop's `budget`.
    package init(_ maps: CompiledMaps, budget: MatchBudget) {
        self.maps = maps
        self.budget = budget
    }

    /// Appends a map's value for a request.
    ///
    /// Returns false if the value is empty.
    func write(_ name: String, _ values: TemplateValues, for context: EscapingContext, to output: inout [UInt8]) -> Bool
    {
        guard let map = self.maps[name] else { return false }
        let count = output.count
        let key = map.keyTemplate(of: values)
        let found = self.find(in: map, key)
        switch found.value {
        case .text(let text): context.write(text, .reference, to: &output)
        case .template(let template):
            template.write(values.with(map.captures(of: found, in: key, values)), for: context, to: &output)
        }
        return output.count > count
    }

    /// Looks up a key.
    ///
    /// If the budget is exceeded, records that in the budget and returns the default.
    private func find(in map: CompiledMap, _ key: [UInt8]) -> CompiledMap.LookupResult {
        let version = map.hasRegexTables ? map.version : nil
        if let version, let last = self.cachedLookups[map.name], last.version == version, last.key == key {
            return last.found
        }
        guard let found = map.find(key, self.budget) else {
            self.budget.isHeadMatchAborted = true
            return CompiledMap.LookupResult(value: map.defaultValue)
        }
        if let version { self.cachedLookups[map.name] = CachedLookup(key: key, version: version, found: found) }
        return found
    }
}
