import ApusConfiguration
import Base

/// The entries of one configuration as a tree, in which position 0 is the root.
struct SettingsColumn {
    /// The number of characters of a route's conditions that its name shows.
    private static let maxMatchLength: Int = 80

    let name: String
    /// The hashes of the values with secrets by position, or nil if they are unknown.
    let secretHashes: [Int: UInt64]?
    private let entries: [ComparableSettings.Entry]
    /// The positions of each entry's children.
    private(set) var children: [[Int]]

    init(name: String, _ response: ConfigurationQuery.Response) {
        self.name = name
        self.secretHashes = response.secrets.map { Dictionary($0.entries.map { ($0.position, $0.hash) }) { $1 } }
        self.entries = [ComparableSettings.Entry()] + response.summary.entries
        self.children = Array(repeating: [], count: self.entries.count)
        for (position, entry) in self.entries.enumerated().dropFirst() {
            self.children[(0..<position).contains(entry.parent) ? entry.parent : 0].append(position)
        }
    }

    subscript(position: Int) -> ComparableSettings.Entry { self.entries[position] }

    /// Returns an entry's value as reports show it.
    func text(at position: Int) -> String { self[position].isConfidential ? Secrets.placeholder : self[position].value }

    /// Returns the key of the list that has the entry as a numbered item, such as `routes` for `routes[3]`.
    func list(containing position: Int) -> String? {
        let key: String = self[position].key
        guard self[position].parent > 0, let bracket = key.firstIndex(of: "["), key[..<bracket] != "backends" else {
            return nil
        }
        return String(key[..<bracket])
    }

    /// Returns the conditions of a route, such as `host: example.com, path_prefix: /api`, or `all`.
    func match(ofRoute position: Int) -> String {
        let conditions: [String] = self.children[position].filter { self[$0].key.hasPrefix("match.") }.map {
            "\(self[$0].key.trimmingPrefix("match.")): \(self.text(at: $0))"
        }
        let text: String = conditions.isEmpty ? "all" : conditions.joined(separator: ", ")
        return text.count > Self.maxMatchLength ? "\(text.prefix(Self.maxMatchLength))..." : text
    }

    /// Returns a hash of each entry's value and descendants, which does not depend on the entry's own key.
    func contentHashes(includingSecrets: Bool) -> [Int] {
        var hashes: [Int] = Array(repeating: 0, count: self.entries.count)
        for position in self.entries.indices.reversed() {
            var hasher: Hasher = Hasher()
            hasher.combine(self[position].value)
            if includingSecrets { hasher.combine(self.secretHashes?[position]) }
            for child in self.children[position] {
                hasher.combine(self[child].key)
                hasher.combine(hashes[child])
            }
            hashes[position] = hasher.finalize()
        }
        return hashes
    }
}
