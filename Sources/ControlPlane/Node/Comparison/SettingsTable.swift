import ApusConfiguration
import Control

/// The settings of several configurations, with one row for each key path.
///
/// The index of a list item does not decide its row, so that one missing item does not shift the others. Routes share a
/// row only if they have the same `match`. Items that all configurations have unchanged are paired first, and the rest
/// in their order.
struct SettingsTable {
    private struct Row {
        /// The row of the item that contains the key; nil for the root.
        var parent: Int?
        var name: String
        /// The position of the entry in each column that has it.
        var positions: [Int: Int] = [:]
    }

    /// The properties that entries with one parent have in common if they share a row.
    private struct Identity: Hashable {
        /// The key, without the index of a list item.
        var key: String
        var match: String?
        /// The hash of a list item's content, if it is the same in all columns.
        var content: Int?
        var occurrence: Int = 0
    }

    private struct Value: Hashable {
        var text: String
        var isConfidential: Bool
    }

    private let columns: [SettingsColumn]
    private let contentHashes: [[Int]]
    private var rows: [Row]
    private var moves: [ListMove] = []

    init(_ columns: [SettingsColumn]) {
        let knowsAllSecrets: Bool = columns.allSatisfy { $0.secretHashes != nil }
        self.columns = columns
        self.contentHashes = columns.map { $0.contentHashes(includingSecrets: knowsAllSecrets) }
        self.rows = [Row(name: "", positions: Dictionary(uniqueKeysWithValues: columns.indices.map { ($0, 0) }))]

        var next: Int = 0
        while next < self.rows.count {
            // An item that only one configuration has contains no further differences.
            if self.rows[next].positions.count > 1 { self.addChildren(of: next) }
            next += 1
        }
    }

    // MARK: Rows

    private mutating func addChildren(of parent: Int) {
        let parents: [(key: Int, value: Int)] = self.rows[parent].positions.sorted { $0.key < $1.key }
        let items: [[Identity]] = parents.map { column, position in
            self.columns[column].children[position].map { self.identity(at: $0, in: column) }
        }
        let unchanged: Set<Identity> = Self.commonElements(of: items.map(Self.numbered))

        var rowsByIdentity: [Identity: Int] = [:]
        var orders: [String: Set<[Int]>] = [:]
        for ((column, position), identities) in zip(parents, items) {
            let keys: [Identity] = identities.map { Identity(key: $0.key, match: $0.match) }
            let pairings: [Identity] = zip(Self.numbered(identities), keys).map { unchanged.contains($0) ? $0 : $1 }

            var lists: [String: [Int]] = [:]
            let children: [Int] = self.columns[column].children[position]
            for (child, (pairing, key)) in zip(children, zip(Self.numbered(pairings), Self.numbered(keys))) {
                let row: Int = rowsByIdentity[pairing] ?? self.rows.count
                if row == self.rows.count {
                    rowsByIdentity[pairing] = row
                    self.rows.append(Row(parent: parent, name: Self.routeName(key) ?? self.columns[column][child].key))
                }
                self.rows[row].positions[column] = child
                if let list = self.columns[column].list(containing: child) { lists[list, default: []].append(row) }
            }
            for (list, order) in lists { orders[list, default: []].insert(order) }
        }
        self.moves += orders.values.flatMap(ListMove.moves(among:))
    }

    private func identity(at position: Int, in column: Int) -> Identity {
        let settings: SettingsColumn = self.columns[column]
        guard let list = settings.list(containing: position) else { return Identity(key: settings[position].key) }
        let match: String? = list == "routes" ? settings.match(ofRoute: position) : nil
        return Identity(key: list, match: match, content: self.contentHashes[column][position])
    }

    /// Makes equal identities distinct by counting them.
    private static func numbered(_ identities: [Identity]) -> [Identity] {
        var counts: [Identity: Int] = [:]
        return identities.map { identity in
            let count: Int = counts[identity, default: identity.occurrence]
            counts[identity] = count + 1
            return Identity(key: identity.key, match: identity.match, content: identity.content, occurrence: count)
        }
    }

    private static func commonElements(of lists: [[Identity]]) -> Set<Identity> {
        lists.dropFirst().reduce(Set(lists.first ?? [])) { $0.intersection($1) }
    }

    private static func routeName(_ identity: Identity) -> String? {
        identity.match.map { "routes[\($0)" + (identity.occurrence > 0 ? " #\(identity.occurrence + 1)]" : "]") }
    }

    // MARK: Differences

    /// Returns up to `limit` keys whose values differ, sorted, and the number of further ones.
    ///
    /// An item that a configuration lacks is one difference, however many keys it has elsewhere. So is a moved item.
    func differences(limit: Int) -> (listed: [ConfigurationDiff.Difference], omitted: Int) {
        let changed: [Int] = self.rows.indices.filter { self.columnsByValue(in: $0).count > 1 }
        let moved: ArraySlice<ListMove> = self.moves.sorted().prefix(max(0, limit - changed.count))
        let listed: [ConfigurationDiff.Difference] =
            changed.prefix(limit).map(self.difference(in:)) + moved.map(self.difference(for:))
        return (listed.sorted { $0.key < $1.key }, changed.count + self.moves.count - listed.count)
    }

    /// Groups the columns that have the row's parent by their value.
    private func columnsByValue(in row: Int) -> [[Int]] {
        guard let parent = self.rows[row].parent else { return [] }
        let positions: [Int: Int] = self.rows[row].positions
        let byValue: [Value?: [Int]] = Dictionary(grouping: self.rows[parent].positions.keys.sorted()) { column in
            positions[column].map { self.columns[column][$0] }.map {
                Value(text: $0.value, isConfidential: $0.isConfidential)
            }
        }

        let groups: [[Int]] = byValue.values.flatMap { (group: [Int]) -> [[Int]] in
            var bySecret: [UInt64?: [Int]] = Dictionary(grouping: group) { column in
                positions[column].flatMap { self.columns[column].secretHashes?[$0] }
            }
            // An unknown secret neither differs from another one nor equals it.
            bySecret.removeValue(forKey: nil)
            return bySecret.count > 1 ? Array(bySecret.values) : [group]
        }
        return groups.sorted { $0[0] < $1[0] }
    }

    private func difference(in row: Int) -> ConfigurationDiff.Difference {
        self.difference(in: row, groups: self.columnsByValue(in: row)) { column in
            self.rows[row].positions[column].map(self.columns[column].text(at:))
        }
    }

    private func difference(for move: ListMove) -> ConfigurationDiff.Difference {
        let (item, other): (Row, Row) = (self.rows[move.item], self.rows[move.passed])
        var texts: [Int: String] = [:]
        for (column, position) in item.positions {
            texts[column] = other.positions[column].map { (position < $0 ? "before " : "after ") + other.name }
        }
        let groups: [[Int]] = Dictionary(grouping: texts.keys.sorted()) { texts[$0] }.values.sorted { $0[0] < $1[0] }
        return self.difference(in: move.item, groups: groups) { texts[$0] }
    }

    private func difference(in row: Int, groups: [[Int]], text: (_ column: Int) -> String?)
        -> ConfigurationDiff.Difference
    {
        let path: [String] = sequence(first: row) { self.rows[$0].parent }.map { self.rows[$0].name }
        return ConfigurationDiff.Difference(
            key: path.dropLast().reversed().joined(separator: "."),
            values: groups.map { .init(text: text($0[0]), configurations: $0.map { self.columns[$0].name }) }
        )
    }
}
