/// Suggests a correction for a misspelled name.
package enum NameSuggestion {
    /// The minimum length at which a prefix counts as an abbreviation of a name, such as `warn` or `leastconn`.
    private static let minAbbreviationLength = 3
    /// The maximum edit distance at which a name is treated as a typo of another.
    private static let maxEditDistance = 3

    /// The name closest to `misspelledName`, if any is close.
    ///
    /// Ignores case, `-` and `_`; up to a third of the letters, at most three, may differ.
    package static func closest(to misspelledName: String, among names: [String]) -> String? {
        let wanted = normalized(misspelledName)
        var best: (name: String, distance: Int)?
        for name in names {
            let candidate = normalized(name)
            if wanted.count >= minAbbreviationLength, candidate.starts(with: wanted) {
                return name
            }
            guard abs(candidate.count - wanted.count) <= maxEditDistance else { continue }
            let limit = min(maxEditDistance, max(1, max(wanted.count, candidate.count) / 3))
            let distance = editDistance(wanted, candidate, limit: min(limit, (best?.distance ?? .max) - 1))
            if let distance { best = (name, distance) }
        }
        return best?.name
    }

    /// Returns the edit distance (optimal string alignment) between two names; nil if it exceeds `limit`.
    static func editDistance(_ one: [UInt8], _ other: [UInt8], limit: Int) -> Int? {
        var beforeLast: [Int] = []
        var last = Array(0...other.count)
        for row in one.indices {
            var current = [row + 1]
            for column in other.indices {
                let substitution = last[column] + (one[row] == other[column] ? 0 : 1)
                var cost = min(substitution, last[column + 1] + 1, current[column] + 1)
                if row > 0, column > 0, one[row] == other[column - 1], one[row - 1] == other[column] {
                    cost = min(cost, beforeLast[column - 1] + 1)
                }
                current.append(cost)
            }
            // Stop early: the edit distance cannot fall below the minimum of the last two matrix rows.
            if min(current.min() ?? 0, last.min() ?? 0) > limit { return nil }
            beforeLast = last
            last = current
        }
        return last[other.count] <= limit ? last[other.count] : nil
    }

    private static func normalized(_ name: String) -> [UInt8] {
        name.lowercased().utf8.filter { $0 != UInt8(ascii: "-") && $0 != UInt8(ascii: "_") }
    }
}
