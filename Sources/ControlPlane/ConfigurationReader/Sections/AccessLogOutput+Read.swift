import ApusConfiguration

extension Configuration.Log.AccessOutput {
    /// The maximum number of mappings in one `match`.
    private static let maxConditions: Int = 64

    static func read(_ field: ConfigurationValue, listeners: [String]?) -> Self? {
        guard let section = ConfigurationSection(field, LogKeys.output) else { return nil }
        let conditions: [ConfigurationValue] =
            section.field("match")?.list(of: "conditions", limit: maxConditions) ?? []
        var destination: Configuration.Log.AccessDestination = .read(section) ?? .off
        // Give each destination one spelling, so that it gets a line once. `..` stays, since it may follow a link.
        if case .file(let written) = destination {
            let path: String = "/" + written.split(separator: "/").filter { $0 != "." }.joined(separator: "/")
            destination = ["/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"].contains(path) ? .stdout : .file(path)
        }
        return Self(
            destination: destination,
            conditions: conditions.compactMap { Configuration.Log.AccessCondition.read($0, listeners: listeners) },
            samplePerMillion: section.partsPerMillion("sample")
        )
    }
}

extension Configuration.Log.AccessCondition {
    private static let maxValues: Int = 4_096

    fileprivate static func read(_ field: ConfigurationValue, listeners: [String]?) -> Self? {
        guard let section = ConfigurationSection(field, LogKeys.condition) else { return nil }
        if field.mappingKeys == [] { field.reportError("matches every line; add a condition, or remove 'match'") }
        func values(_ key: String, _ description: String) -> [ConfigurationValue] {
            section.field(key)?.list(of: description, limit: maxValues) ?? []
        }
        return Self(
            hosts: values("host", "hosts").compactMap(Route.Host.read),
            excludedHosts: values("except_host", "hosts").compactMap(Route.Host.read),
            listeners: values("listener", "listeners").compactMap { readListenerName($0, among: listeners) },
            statuses: section.statuses("status", limit: maxValues, isLenient: true) ?? [],
            isFailed: section.boolean("failed"),
            minDuration: section.duration("slower")
        )
    }

    /// Parses a listener's name; an unknown one is no error, so that a log cannot prevent a listener's removal.
    private static func readListenerName(_ field: ConfigurationValue, among names: [String]?) -> String? {
        guard let name = field.text(expecting: "the name of a listener") else { return nil }
        if let names, !names.contains(name) {
            let hint: String = field.report.spellingHint(for: name, among: names, otherwise: "correct or remove it")
            field.reportWarning(
                "never matches, because no listener is named \(DiagnosticFormatter.quoted(name))\(hint)"
            )
        }
        return name
    }
}

extension ConfigurationSection {
    /// The names of all listeners, given the top-level section; nil if a Gateway or a first rollout may add some.
    var finalListenerNames: [String]? {
        isAwaitingFirstRollout || field("kubernetes") != nil ? nil : field("listeners")?.mappingKeys
    }
}
