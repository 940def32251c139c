import ApusConfiguration
import Base
import Routing

/// Decides which outputs of an access log get a line.
final class AccessLogSelector: Sendable {
    /// Distinct indices in ``AccessLog/outputs``.
    typealias Outputs = [Int]

    /// The properties of a finished request, TCP connection or UDP session that conditions can test.
    struct Subject {
        /// The result of ``hostPattern(of:)``.
        var hostPattern: Int
        var listener: String
        /// The response status, or 0 if there was no response.
        var status: Int
        var isFailed: Bool
        /// The total duration in nanoseconds.
        var duration: UInt64
    }

    private struct Condition {
        /// The indices of `host` and `except_host` among the log's host lists; nil if the key is not set.
        var hostList: Int?
        var excludedHostList: Int?
        var listeners: [String]
        var statuses: [ClosedRange<Int>]
        var isFailed: Bool?
        var minDuration: UInt64

        func matches(_ subject: Subject, hostLists: [Int]) -> Bool {
            if let hostList, !hostLists.contains(hostList) { return false }
            if let excludedHostList, hostLists.contains(excludedHostList) { return false }
            if let isFailed, isFailed != subject.isFailed { return false }
            return subject.duration >= self.minDuration
                && (self.statuses.isEmpty || self.statuses.contains { $0.contains(subject.status) })
                && (self.listeners.isEmpty || self.listeners.contains(subject.listener))
        }
    }

    /// An entry of `outputs`; several may share a destination.
    private struct Rule {
        var output: Int
        var conditions: [Condition]
        var samplePerMillion: Int?
    }

    private let rules: [Rule]
    private let hostPatterns: HostPatternIndex
    /// For each host pattern, the host lists that cover it.
    private let hostListsByPattern: [[Int]]
    /// For each host pattern, the rules that apply only to certain hosts and may match it.
    private let hostRulesByPattern: [[Int]]
    /// The rules that may match any host.
    private let otherRules: [Int]

    /// Compiles the entries of `outputs`, given the index of each entry's destination.
    init(_ entries: [Configuration.Log.AccessOutput], outputIndices: [Int]) {
        var hostLists: [[Route.Host]] = []
        func add(_ hosts: [Route.Host]) -> Int? {
            guard !hosts.isEmpty else { return nil }
            hostLists.append(hosts)
            return hostLists.count - 1
        }
        let rules: [Rule] = zip(entries, outputIndices).map { entry, output in
            let conditions: [Condition] = entry.conditions.map {
                Condition(
                    hostList: add($0.hosts),
                    excludedHostList: add($0.excludedHosts),
                    listeners: $0.listeners,
                    statuses: $0.statuses,
                    isFailed: $0.isFailed,
                    minDuration: $0.minDuration?.nanoseconds ?? 0
                )
            }
            return Rule(output: output, conditions: conditions, samplePerMillion: entry.samplePerMillion)
        }
        var listsByOwnPattern: [[Int]] = []
        let patterns: HostPatternIndex = HostPatternIndex(hostLists, routes: &listsByOwnPattern)
        let listsByPattern: [[Int]] = listsByOwnPattern.indices.map { pattern in
            var lists: [Int] = []
            patterns.forEachCoveringPattern(startingAt: pattern) { lists += listsByOwnPattern[$0] }
            return lists
        }
        var ruleByHostList: [Int: Int] = [:]
        var otherRules: [Int] = []
        for (index, rule) in rules.enumerated() {
            let lists: [Int] = rule.conditions.compactMap(\.hostList)
            if lists.isEmpty || lists.count < rule.conditions.count {
                otherRules.append(index)
            } else {
                for list in lists { ruleByHostList[list] = index }
            }
        }
        (self.rules, self.otherRules, self.hostPatterns) = (rules, otherRules, patterns)
        self.hostListsByPattern = listsByPattern
        self.hostRulesByPattern = listsByPattern.map { Set($0.compactMap { ruleByHostList[$0] }).sorted() }
    }

    /// Returns a number that stands for a host without a port, so that the host need not be kept until the line ends.
    func hostPattern(of host: UnsafeRawBufferPointer) -> Int { self.hostPatterns.mostSpecificPatternIndex(for: host) }

    /// Replaces the contents of `outputs` with the outputs that get a line.
    func select(_ outputs: inout Outputs, for subject: Subject, using random: inout FastRandomGenerator) {
        let pattern: Int = self.hostListsByPattern.indices.contains(subject.hostPattern) ? subject.hostPattern : 0
        let hostLists: [Int] = self.hostListsByPattern[pattern]
        func apply(_ rule: Rule) {
            guard
                rule.conditions.isEmpty
                    || rule.conditions.contains(where: { $0.matches(subject, hostLists: hostLists) })
            else { return }
            if let share = rule.samplePerMillion, random.nextIntBelow(1_000_000) >= share { return }
            if !outputs.contains(rule.output) { outputs.append(rule.output) }
        }
        outputs.removeAll(keepingCapacity: true)
        for index in self.hostRulesByPattern[pattern] { apply(self.rules[index]) }
        for index in self.otherRules { apply(self.rules[index]) }
    }
}
