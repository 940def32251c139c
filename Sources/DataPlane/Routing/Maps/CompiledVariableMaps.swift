package import ApusConfiguration

/// One of the configuration's `maps`, which derive a value from a request like nginx's `map`, compiled for lookups.
package struct CompiledVariableMap: Sendable {
    let name: String
    private let keyTemplate: CompiledTemplate
    private let tables: [VariableMapTable]
    fileprivate let defaultValue: VariableMapValue

    /// Creates a map from its tables, in configuration order.
    package init?(_ map: VariableMapDefinition, tables: [VariableMapTable]) {
        // This cannot fail: compiling returns nil only for a template without variables, and validation requires a variable in a map's key.
        guard let key = CompiledTemplate(map.keyTemplate, for: .text) else { return nil }
        self.name = map.name
        self.keyTemplate = key
        self.tables = tables
        self.defaultValue = VariableMapValue(map.defaultValue.utf8)
    }

    fileprivate struct LookupResult {
        let value: VariableMapValue
        /// The ranges of a regex entry's capture groups in the map lookup key.
        var groups: [Range<Int>] = []
    }

    /// Whether the map has regex entries, which make its lookups expensive enough to cache.
    fileprivate var hasRegexTables: Bool { self.tables.contains(where: \.usesRegexes) }
    /// A counter that changes whenever lookup results may have changed.
    fileprivate var totalTableReloadCount: Int { self.tables.reduce(0) { $0 + $1.version } }

    fileprivate func expandLookupKey(using resolver: TemplateVariableResolver) -> [UInt8] {
        var key: [UInt8] = []
        self.keyTemplate.write(using: resolver.resolverForMapLookup, to: &key)
        return key
    }

    /// The groups that a regex map entry captured from the lookup key, if any.
    fileprivate func regexCaptures(
        of lookupResult: LookupResult,
        in key: [UInt8],
        using resolver: TemplateVariableResolver
    )
        -> RegexCaptures?
    {
        guard !lookupResult.groups.isEmpty else { return nil }
        var text = self.keyTemplate.expandAsRegexInput(using: resolver.resolverForMapLookup)
        // Expanding the key template again can give different text if it uses another map whose lookup now exceeds the
        // CPU budget. Use the original `key` then, since the capture ranges refer to it.
        if text.normalizedBytes != key {
            text = DecodedTextWithRawOffsets()
            text.appendPlainText(key)
        }
        return RegexCaptures(lookupResult.groups, in: text)
    }

    /// Looks up a key in the map; nil if regex matching exceeds the request's CPU budget.
    fileprivate func find(_ key: [UInt8], _ budget: RuleMatchingCPUBudget) -> LookupResult? {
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

package final class CompiledVariableMaps: Sendable {
    private let mapsByName: [String: CompiledVariableMap]

    /// Creates the collection of compiled maps; nil if `maps` is empty.
    package init?(_ maps: [CompiledVariableMap]) {
        guard !maps.isEmpty else { return nil }
        self.mapsByName = Dictionary(maps.map { ($0.name, $0) }, uniquingKeysWith: { first, _ in first })
    }

    fileprivate subscript(name: String) -> CompiledVariableMap? { self.mapsByName[name] }
}

/// Evaluates maps for the requests of one event loop, to which it is confined.
package final class VariableMapEvaluator {
    private struct CachedLookup {
        let key: [UInt8]
        let version: Int
        let found: CompiledVariableMap.LookupResult
    }

    private let maps: CompiledVariableMaps
    /// The current request's CPU time budget, shared with route matching.
    package let budget: RuleMatchingCPUBudget
    /// The last lookup in each regex map, by name.
    ///
    /// Routes, templates and limits often repeat a lookup within one request.
    private var lastLookupsByMapName: [String: CachedLookup] = [:]

    /// Creates a map evaluator that charges lookups to `budget`, the event loop's CPU time budget for matching.
    package init(_ maps: CompiledVariableMaps, budget: RuleMatchingCPUBudget) {
        self.maps = maps
        self.budget = budget
    }

    /// Appends a map's value for a request.
    ///
    /// Returns false if the value is empty.
    func writeValue(
        ofMap name: String,
        using resolver: TemplateVariableResolver,
        for context: TemplateEscapingContext,
        to output: inout [UInt8]
    ) -> Bool {
        guard let map = self.maps[name] else { return false }
        let count = output.count
        let key = map.expandLookupKey(using: resolver)
        let found = self.lookUp(in: map, key: key)
        switch found.value {
        case .text(let text): context.write(text, .reference, to: &output)
        case .template(let template):
            template.write(
                using: resolver.withCaptures(map.regexCaptures(of: found, in: key, using: resolver)),
                for: context,
                to: &output
            )
        }
        return output.count > count
    }

    /// Looks up a key in a map.
    ///
    /// If regex matching exceeds the request's CPU budget, marks the budget as exceeded and returns the map's default.
    private func lookUp(in map: CompiledVariableMap, key: [UInt8]) -> CompiledVariableMap.LookupResult {
        let version = map.hasRegexTables ? map.totalTableReloadCount : nil
        if let version, let last = self.lastLookupsByMapName[map.name], last.version == version, last.key == key {
            return last.found
        }
        guard let found = map.find(key, self.budget) else {
            self.budget.isRouteMatchAborted = true
            return CompiledVariableMap.LookupResult(value: map.defaultValue)
        }
        if let version { self.lastLookupsByMapName[map.name] = CachedLookup(key: key, version: version, found: found) }
        return found
    }
}
