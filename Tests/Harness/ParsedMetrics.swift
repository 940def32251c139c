/// Parses the Prometheus text format as strictly as Prometheus does.
struct ParsedMetrics {
    /// One metric.
    struct Family {
        var type = ""
        /// The values, keyed by series name and labels.
        var samples: [String: Double] = [:]
    }

    /// A violation of the format.
    struct FormatError: Error {
        var line: String
        var reason: String
    }

    /// All metrics by name.
    private(set) var families: [String: Family] = [:]

    init(_ text: String) throws {
        guard text.hasSuffix("\n") else { throw FormatError(line: "", reason: "missing final newline") }
        var current = ""
        var helped = ""
        for line in text.split(separator: "\n") {
            let words = line.split(separator: " ", maxSplits: 3).map(String.init)
            if line.hasPrefix("# HELP ") {
                guard words.count == 4 else { throw FormatError(line: String(line), reason: "no help") }
                helped = words[2]
            } else if line.hasPrefix("# TYPE ") {
                guard words.count == 4, ["counter", "gauge", "histogram", "summary"].contains(words[3]),
                    words[2] == helped,
                    self.families[words[2]] == nil, words[3] != "counter" || words[2].hasSuffix("_total")
                else { throw FormatError(line: String(line), reason: "invalid, duplicate or unexpected TYPE") }
                current = words[2]
                self.families[current] = Family(type: words[3])
            } else {
                guard let space = line.lastIndex(of: " "), let value = Double(line[line.index(after: space)...]) else {
                    throw FormatError(line: String(line), reason: "no value")
                }
                let series = String(line[..<space])
                let name = String(series.prefix { $0 != "{" })
                let parts = ["histogram": ["_bucket", "_sum", "_count"], "summary": ["_sum", "_count"]]
                let suffixes = parts[self.families[current]?.type ?? ""] ?? [""]
                guard suffixes.contains(where: { name == current + $0 }) else {
                    throw FormatError(line: String(line), reason: "sample of an undeclared metric")
                }
                guard self.families[current]?.samples.updateValue(value, forKey: series) == nil else {
                    throw FormatError(line: String(line), reason: "duplicate series")
                }
            }
        }
    }
}
