/// Computes a unified diff, like `diff -u`.
package enum UnifiedDiff {
    private static let contextLines = 3
    /// The maximum number of lines between the first and last change, because the comparison can be quadratic.
    private static let maxLines = 20_000

    /// Returns the lines of all hunks, or none if the files are equal.
    package static func hunkLines(from oldContents: [UInt8], to newContents: [UInt8]) -> [String] {
        func split(_ bytes: [UInt8]) -> [ArraySlice<UInt8>] {
            bytes.isEmpty
                ? [] : bytes.dropLast(bytes.last == 10 ? 1 : 0).split(separator: 10, omittingEmptySubsequences: false)
        }
        let (before, after) = (split(oldContents), split(newContents))
        let head = zip(before, after).prefix { $0 == $1 }.count
        let tail = zip(before[head...].reversed(), after[head...].reversed()).prefix { $0 == $1 }.count
        let middle = (Array(before[head...].dropLast(tail)), Array(after[head...].dropLast(tail)))
        guard middle.0.count + middle.1.count <= maxLines else { return ["@@ too many lines differ to be shown @@"] }
        var (removed, inserted): (Set<Int>, Set<Int>) = ([], [])
        for change in middle.1.difference(from: middle.0) {
            switch change {
            case .remove(let offset, _, _): removed.insert(head + offset)
            case .insert(let offset, _, _): inserted.insert(head + offset)
            }
        }
        // Each row records how many old and new lines precede it.
        var rows: [(sign: String, text: ArraySlice<UInt8>, old: Int, new: Int)] = []
        var (one, other) = (max(0, head - contextLines), max(0, head - contextLines))
        while one < min(before.count, before.count - tail + contextLines) || inserted.contains(other) {
            let sign = removed.contains(one) ? "-" : inserted.contains(other) ? "+" : " "
            rows.append((sign, sign == "+" ? after[other] : before[one], one, other))
            (one, other) = (one + (sign == "+" ? 0 : 1), other + (sign == "-" ? 0 : 1))
        }
        let shown = Set(rows.indices.filter { rows[$0].sign != " " }.flatMap { $0 - contextLines...$0 + contextLines })
        return rows.indices.split { !shown.contains($0) }.flatMap { hunk -> [String] in
            let part = hunk.map { rows[$0] }
            let counts = (part.count { $0.sign != "+" }, part.count { $0.sign != "-" })
            let title =
                "@@ -\(part[0].old + min(1, counts.0)),\(counts.0) +\(part[0].new + min(1, counts.1)),\(counts.1) @@"
            return [title] + part.map { $0.sign + String(decoding: $0.text, as: UTF8.self) }
        }
    }
}
