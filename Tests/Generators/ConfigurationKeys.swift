import ApusConfiguration
import ConfigurationReader

/// The declared configuration keys, for tests that cover every key.
package enum ConfigurationKeys {
    /// The path of every key, without user-chosen names and list indices.
    ///
    /// Keys that only the routes and limits of TCP and UDP listeners have are left out.
    package static let paths: Set<String> = Set(types.keys)

    /// The type of each key in ``paths``.
    static let types: [String: ConfigurationKey.ValueType] = Dictionary(
        uniqueKeysWithValues: TopLevelKeys.all.filter {
            $0.protocols.contains(.http) || $0.name.hasPrefix("pools") || $0.name.hasPrefix("listeners.sessions")
        }.map { ($0.name, $0.type) }
    )

    /// The keys of the section at a path, or of its list elements or named entries.
    static func keys(below path: String) -> [String] {
        for case .section(let keys) in types[path]?.alternatives ?? [] {
            return keys.map(\.name).filter { types[YAMLDraft.path(path, $0)] != nil }
        }
        return []
    }

    /// The keys of each element if the path holds a list of sections, and otherwise none.
    static func elementKeys(of path: String) -> [String] {
        switch types[path] {
        case .list, .either(_, .list): keys(below: path)
        default: []
        }
    }
}
