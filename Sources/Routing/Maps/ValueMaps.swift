package import ApusConfiguration

/// A map with its tables, compiled so that requests can be looked up in it.
package struct CompiledMap: Sendable {
    let name: String
    private let key: CompiledTemplate
    private let tables: [MapTable]
    fileprivate let fallback: MapValue

    /// A map with the tables of its configuration, in their order.
    package init?(_ map: ValueMap, tables: [MapTable]) {
        // A checked configuration has no key without a value.
        guard let key = CompiledTemplate(map.key, for: .text) else { return nil }
        self.name = map.name
        self.key = key
        self.tables = tables
        self.fallback = MapValue(map.fallback.utf8)
    }

    fileprivate struct Found {
        let value: MapValue
        /// Where the groups of the expression matched in the key, where there is one.
        var groups: [Range<Int>] = []
    }

    /// Whether a search is worth to be remembered.
    fileprivate var isCostly: Bool { self.tables.contains(where: \.isCostly) }
    /// Another number whenever a search may find something else than before.
    fileprivate var version: Int { self.tables.reduce(0) { $0 + $1.version } }

    fileprivate func key(of values: TemplateValues) -> [UInt8] {
        var key: [UInt8] = []
        self.key.write(values.forKey, to: &key)
        return key
    }

    /// What the groups of an expression matched in the key of a request; nil for none.
    fileprivate func groups(of found: Found, in key: [UInt8], _ values: TemplateValues) -> MatchedGroups? {
        guard !found.groups.isEmpty else { return nil }
        var text = self.key.compared(values.forKey)
        // Another map that the key names gives its default once the request has cost too much.
        if text.bytes != key {
            text = ComparedText()
            text.append(text: key)
        }
        return MatchedGroups(found.groups, in: text)
    }

    /// What the map has for a key; nil where it would cost too much to tell.
    fileprivate func find(_ key: [UInt8], _ budget: ScanBudget) -> Found? {
        key.withUnsafeBytes { key in
            for table in self.tables {
                switch table.present.find(key, budget) {
                case .none: continue
                case .value(let value, let groups): return Found(value: value, groups: groups)
                case .unclear: return nil
                }
            }
            return Found(value: self.fallback)
        }
    }
}

package final class ValueMaps: Sendable {
    private let maps: [String: CompiledMap]

    /// Nil without any.
    package init?(_ maps: [CompiledMap]) {
        guard !maps.isEmpty else { return nil }
        self.maps = Dictionary(maps.map { ($0.name, $0) }, uniquingKeysWith: { first, _ in first })
    }

    fileprivate subscript(name: String) -> CompiledMap? { self.maps[name] }
}

/// The maps as requests of one event loop are looked up in them.
///
/// Confined to its event loop.
package final class LoopMaps {
    private struct Search {
        let key: [UInt8]
        let version: Int
        let found: CompiledMap.Found
    }

    private let maps: ValueMaps
    /// What the present request may cost, the search for its route included.
    package let budget: ScanBudget
    /// By name, of maps with expressions: routes, texts and limits ask for the same key several times in one request.
    private var searches: [String: Search] = [:]

    /// `budget`: The event loop's.
    package init(_ maps: ValueMaps, budget: ScanBudget) {
        self.maps = maps
        self.budget = budget
    }

    /// Writes what a map has for a request; false where that is an empty text.
    func write(_ name: String, _ values: TemplateValues, for place: TemplatePlace, to output: inout [UInt8]) -> Bool {
        guard let map = self.maps[name] else { return false }
        let count = output.count
        let key = map.key(of: values)
        let found = self.find(in: map, key)
        switch found.value {
        case .text(let text): place.write(text, .reference, to: &output)
        case .template(let template):
            template.write(values.with(map.groups(of: found, in: key, values)), for: place, to: &output)
        }
        return output.count > count
    }

    /// What a map has for a key; the default where it would cost too much to tell, which the budget then knows.
    private func find(in map: CompiledMap, _ key: [UInt8]) -> CompiledMap.Found {
        let version = map.isCostly ? map.version : nil
        if let version, let last = self.searches[map.name], last.version == version, last.key == key {
            return last.found
        }
        guard let found = map.find(key, self.budget) else {
            self.budget.leavesHeadUnclear = true
            return CompiledMap.Found(value: map.fallback)
        }
        if let version { self.searches[map.name] = Search(key: key, version: version, found: found) }
        return found
    }
}
