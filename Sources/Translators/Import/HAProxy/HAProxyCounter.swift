import Base
import ConfigurationReader

/// A test of a stick table counter, such as `sc_http_req_rate(0) gt 20`.
struct HAProxyCounter {
    /// The stored data type, such as `http_req_rate`.
    let dataType: String
    /// The highest value that passes the test.
    let limit: Int
    /// The number of the `track-sc` rules that supply the key, or nil for a lookup of the client IP.
    private let slot: String?
    private let table: String?

    /// A `track-sc` rule, which decides what is counted, by which key and in which table.
    struct Tracker {
        let section: HAProxySection
        /// Nil if the input has no such rule.
        var line: HAProxyLine?
        var key: String = "src"
        let table: String

        /// A text that identifies the key if it is the same for all of the section's requests.
        var constantKey: String? {
            if ["fe_id", "fe_name", "be_id", "be_name"].contains(key) { return section.name }
            return ["str", "int", "always_true"].contains(HAProxySampleFetch(key).name) ? key : nil
        }
    }

    init?(_ acl: String) {
        let form =
            compiledOnce(
                #/(sc\d?|src|src,table)_(http_req_rate|conn_rate|conn_cur)(?:\(([^)]*)\))? (?:-m int )?(gt|ge) (\d+)/#
            )
        guard let parts = acl.wholeMatch(of: form)?.output, let count = Int(parts.5) else { return nil }
        var arguments: ArraySlice<String> = (parts.3 ?? "").split(separator: ",").map(String.init)[...]
        slot = parts.1 == "sc" ? arguments.popFirst() : parts.1.hasPrefix("sc") ? String(parts.1.suffix(1)) : nil
        (dataType, limit, table) = (String(parts.2), parts.4 == "gt" ? count : count - 1, arguments.first)
    }

    /// Whether only the requests that a tracker counts can fail the test.
    var needsTracking: Bool { slot != nil }

    /// The rules that feed the counter for a section's requests, in evaluation order.
    func trackers(for section: HAProxySection, among sections: [HAProxySection]) -> [Tracker] {
        let frontends: [HAProxySection] = sections.filter {
            section.kind == "backend" && $0.backendNames.contains { $0 == section.name || $0.contains("%[") }
        }
        let found: [Tracker] = (frontends + [section]).flatMap { owner in
            owner.lines.inEvaluationOrder.compactMap { line -> Tracker? in
                guard let action = line.trackAction, let key = line.word(after: action) else { return nil }
                let tracked: String = line.word(after: "table") ?? owner.name
                guard slot.map({ action == "track-sc\($0)" }) ?? (tracked == table ?? section.name) else { return nil }
                return Tracker(section: owner, line: line, key: needsTracking ? key : "src", table: table ?? tracked)
            }
        }
        return found.isEmpty ? [Tracker(section: section, table: table ?? section.name)] : found
    }

    /// The period over which a table measures this rate, or nil if it does not store the rate.
    func period(in table: String, among sections: [HAProxySection]) -> Setting? {
        let definitions: [HAProxyLine] = sections.flatMap { section in
            section.lines.filter {
                $0.words[0] == "stick-table" && section.name == table
                    || $0.words[0] == "table" && "\(section.name)/\($0.arguments.first ?? "")" == table
            }
        }
        let stored: Substring? = definitions.flatMap(\.words).flatMap { $0.split(separator: ",") }.first {
            $0.hasPrefix(dataType + "(")
        }
        return stored.flatMap {
            DirectiveValueConverter.haproxyDuration.convert([String($0.dropFirst(dataType.count + 1).dropLast())])
        }
    }
}

extension HAProxyLine {
    /// The action of a tracking rule, such as `track-sc0`.
    var trackAction: String? { words.prefix(3).first { $0.hasPrefix("track-sc") } }
}

extension HAProxySection {
    func tracks(_ table: String) -> Bool {
        lines.contains { $0.trackAction != nil && $0.word(after: "table") ?? name == table }
    }

    /// The backends that the section routes to.
    var backendNames: Set<String> {
        Set(lines.filter { ["use_backend", "default_backend"].contains($0.words[0]) }.compactMap(\.arguments.first))
    }
}
