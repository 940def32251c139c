import ApusConfiguration

/// Maps generated for imported templates and conditions.
final class GeneratedMaps {
    private(set) var all: [String: Settings] = [:]

    /// The name of the map with these settings, creating the map if needed.
    func name(of settings: Settings, _ wanted: String) -> String {
        if let known = all.first(where: { $0.value == settings }) { return known.key }
        let name = NameSanitizer.free(wanted, taken: all.keys)
        all[name] = settings
        return name
    }

    /// The name of a map that yields `value` if `key` matches the regex, and otherwise the default or nothing.
    ///
    /// `key` and `value` are templates. In `value`, `${1}` is the first capture group.
    func name(
        of key: String,
        matching expression: String,
        _ value: String,
        else otherwise: String? = nil,
        as wanted: String
    )
        -> String
    {
        var settings = Settings(entries: [.init(key: "key", value: .text(key))])
        settings[["regex", expression]] = .text(value)
        settings["default"] = otherwise.map { .text($0) }
        return name(of: settings, wanted)
    }
}

/// Finds the capture groups of a regex.
enum RegexCaptureGroups {
    /// The named groups and their numbers.
    static func names(in expression: String) -> [(name: String, number: Int)] {
        all(in: expression).enumerated().compactMap { index, name in name.map { ($0, index + 1) } }
    }

    static func count(in expression: String) -> Int { all(in: expression).count }

    /// The name of each group, or nil if it is unnamed.
    private static func all(in expression: String) -> [String?] {
        var groups: [String?] = []
        var isInClass = false
        var rest = expression[...]
        while let character = rest.popFirst() {
            switch character {
            case "\\": _ = rest.popFirst()
            case "[": isInClass = true
            case "]": isInClass = false
            case "(" where !isInClass:
                let named = rest.prefixMatch(of: #/\?P?<([A-Za-z_]\w*)>/#).map { String($0.output.1) }
                if named != nil || !rest.hasPrefix("?") { groups.append(named) }
            default: break
            }
        }
        return groups
    }
}
