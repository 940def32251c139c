import ApusConfiguration

/// Maps generated for imported templates and conditions.
final class GeneratedMaps {
    private(set) var mapsByName: [String: Settings] = [:]

    /// The name of the map with these settings, creating the map if needed.
    func registerMap(of settings: Settings, _ preferredName: String) -> String {
        if let known = mapsByName.first(where: { $0.value == settings }) { return known.key }
        let name = NameSanitizer.uniqueName(preferredName, taken: mapsByName.keys)
        mapsByName[name] = settings
        return name
    }

    /// The name of a map that yields `value` if `key` matches the regex, and otherwise the default or nothing.
    ///
    /// `key` and `value` are templates. In `value`, `${1}` is the first capture group.
    func registerMap(
        of key: String,
        matching regex: String,
        _ value: String,
        else otherwise: String? = nil,
        as preferredName: String
    )
        -> String
    {
        var settings = Settings(entries: [.init(key: "key", value: .text(key))])
        settings[["regex", regex]] = .text(value)
        settings["default"] = otherwise.map { .text($0) }
        return registerMap(of: settings, preferredName)
    }
}

/// Finds the capture groups of a regex.
enum RegexCaptureGroups {
    /// The named groups and their numbers.
    static func names(in regex: String) -> [(name: String, number: Int)] {
        groupNames(in: regex).enumerated().compactMap { index, name in name.map { ($0, index + 1) } }
    }

    static func count(in regex: String) -> Int { groupNames(in: regex).count }

    /// The name of each group, or nil if it is unnamed.
    private static func groupNames(in regex: String) -> [String?] {
        var groups: [String?] = []
        var isInClass = false
        var rest = regex[...]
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
