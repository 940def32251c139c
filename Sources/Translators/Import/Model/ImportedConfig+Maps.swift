import Base
import ConfigurationReader

extension ImportedConfig {
    /// Adds the maps that are referenced, directly or through other maps.
    mutating func add(maps: [String: Settings]) {
        var wanted = Self.referencedMapNames(
            in: listeners.flatMap { $0.templateStrings } + pools.flatMap { Setting.mapping($0.settings).allStrings }
        )
        wanted += Self.referencedMapNames(in: Setting.mapping(settings).allStrings)
        while let name = wanted.popLast() {
            guard let map = maps[name], settings[["maps", name]] == nil else { continue }
            settings[["maps", name]] = .mapping(map)
            wanted += Self.referencedMapNames(in: Setting.mapping(map).allStrings)
        }
    }

    static func referencedMapNames(in texts: [String]) -> [String] {
        texts.filter { $0.contains("${map:") }.flatMap { text in
            text.matches(of: compiledOnce(#/\$\{map:([^}|]+)/#)).map { String($0.output.1) }
        }
    }
}

extension ImportedConfig.Listener {
    /// All strings in the listener's configuration that may contain a `${map:NAME}` reference.
    var templateStrings: [String] {
        var texts: [String] = Setting.mapping(settings).allStrings
        for route in routes {
            texts += Setting.mapping(route.settings).allStrings
            texts += Setting.mapping(route.actionSettings).allStrings
            texts += route.match.valueConditions.filter { $0.sectionKey == "maps" }.map { "${map:\($0.name)}" }
        }
        return texts
    }
}
