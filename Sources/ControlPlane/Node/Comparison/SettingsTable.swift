import ApusConfiguration
import Base
import Control

/// The settings of several configurations, with one row for each key path.
struct SettingsTable {
    private struct Key: Hashable {
        /// The row of the item that contains the key, if any.
        var parent: Int?
        var name: String
    }

    private struct Value: Hashable {
        var text: String
        var isConfidential: Bool
    }

    private var names: [String] = []
    private var rowsByKey: [Key: Int] = [:]
    /// The rows, each with its values by the index of the configuration.
    private var rows: [(key: Key, values: [Int: Value])] = []

    mutating func add(_ entries: [ComparableSettings.Entry], of name: String) {
        var rowsByPosition: [Int] = []
        for entry in entries {
            let hasParent: Bool = rowsByPosition.indices.contains(entry.parent - 1)
            let key: Key = Key(parent: hasParent ? rowsByPosition[entry.parent - 1] : nil, name: entry.key)
            let row: Int = self.rowsByKey[key] ?? self.rows.count
            if row == self.rows.count {
                self.rowsByKey[key] = row
                self.rows.append((key, [:]))
            }
            self.rows[row].values[self.names.count] = Value(text: entry.value, isConfidential: entry.isConfidential)
            rowsByPosition.append(row)
        }
        self.names.append(name)
    }

    /// Returns up to `limit` keys whose values differ, sorted, and the number of further ones.
    ///
    /// An item that a configuration lacks is one difference, however many keys it has elsewhere.
    func differences(limit: Int) -> (listed: [ConfigurationDiff.Difference], omitted: Int) {
        let differing: [Int] = self.rows.indices.filter { row in
            let (key, values) = self.rows[row]
            let expected: Int = key.parent.map { self.rows[$0].values.count } ?? self.names.count
            return values.count < expected || values.values.contains { $0 != values.first?.value }
        }
        let listed: [ConfigurationDiff.Difference] = differing.prefix(limit).map(self.difference)
        return (listed.sorted { $0.key < $1.key }, differing.count - listed.count)
    }

    private func difference(in row: Int) -> ConfigurationDiff.Difference {
        let (key, values) = self.rows[row]
        let columns: [Int] = key.parent.map { self.rows[$0].values.keys.sorted() } ?? Array(self.names.indices)
        let groups: [[Int]] = Dictionary(grouping: columns) { values[$0] }.values.sorted { $0[0] < $1[0] }
        let path: [String] = sequence(first: key) { $0.parent.map { self.rows[$0].key } }.map(\.name)
        return ConfigurationDiff.Difference(
            key: path.reversed().joined(separator: "."),
            values: groups.map { group in
                ConfigurationDiff.Value(
                    text: values[group[0]].map { $0.isConfidential ? Secrets.placeholder : $0.text },
                    configurations: group.map { self.names[$0] }
                )
            }
        )
    }
}
