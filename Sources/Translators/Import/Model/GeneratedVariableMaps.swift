import ConfigurationReader

/// The `maps` entries that the importer generates for variables and conditions without a direct Apus equivalent.
final class GeneratedVariableMaps {
    private(set) var mapsByName: [String: Settings] = [:]
    private var namesByMap: [Settings: String] = [:]

    /// Returns the name of the `maps` entry with these settings, creating the entry if needed.
    func registerMap(_ settings: Settings, preferredName: String) -> String {
        if let known = namesByMap[settings] { return known }
        let name = NameSanitizer.uniqueName(preferredName) { mapsByName[$0] != nil }
        (mapsByName[name], namesByMap[settings]) = (settings, name)
        return name
    }

    /// The name of a map that yields the HTTP version as other proxies write it: `2.0` rather than `2`.
    func httpVersionMapName(prefix: String) -> String {
        let map: Setting = [
            "key": "${request:protocol}", "regex": [#"/(\d)$"#: "\(prefix)${1}.0", "/(.+)": "\(prefix)${1}"],
        ]
        return registerMap(map.settings, preferredName: "http-version")
    }

    /// The name of a map that yields `value` if `key` matches the regex, and otherwise the default or nothing.
    ///
    /// `key` and `value` are templates. In `value`, `${1}` is the first capture group.
    func registerMap(
        key: String,
        matching regex: String,
        value: String,
        default defaultValue: String? = nil,
        preferredName: String
    )
        -> String
    {
        var settings = Settings(entries: [.init(key: "key", value: .text(key))])
        settings[["regex", regex]] = .text(value)
        settings["default"] = defaultValue.map { .text($0) }
        return registerMap(settings, preferredName: preferredName)
    }
}
