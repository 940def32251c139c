package import ApusConfiguration

/// A parsed configuration value with its source location.
package struct ConfigurationTree: Sendable, Equatable {
    package var value: Value
    package var location: SourceLocation

    /// The content of a YAML node.
    ///
    /// Each key's parser interprets plain scalars; YAML's implicit typing is never used.
    package indirect enum Value: Sendable, Equatable {
        /// An unquoted YAML scalar.
        case plain(String)
        /// A quoted or block scalar.
        case quoted(String)
        /// Text that includes `${file:PATH}` content and must never be displayed.
        case secret(String)
        case list([ConfigurationTree])
        /// A mapping, in the file's order; keys are unique.
        case mapping([Entry])
        /// A value whose error was already reported; parsers skip it silently.
        case invalid

        /// The text of a plain or quoted value.
        var scalar: String? {
            switch self {
            case .plain(let text), .quoted(let text): text
            case .secret, .list, .mapping, .invalid: nil
            }
        }

        /// The value of `true`, `yes`, `on` or their opposites, quoted or not.
        package var boolValue: Bool? {
            switch scalar?.lowercased() {
            case "true", "yes", "on": true
            case "false", "no", "off": false
            default: nil
            }
        }
    }

    /// A key of a mapping and its value.
    package struct Entry: Sendable, Equatable {
        package var key: String
        package var keyLocation: SourceLocation
        package var tree: ConfigurationTree
    }
}

extension ConfigurationTree {
    /// Creates a configuration tree from a generated setting; `location` returns the source location for a key path.
    package init(_ setting: Setting, at path: [String] = [], locating location: ([String]) -> SourceLocation) {
        switch setting {
        case .text(let text):
            let plain = Value.plain(text)
            // An empty string must not become YAML null.
            value = plain.isEmpty ? .quoted(text) : plain
        case .list(let elements):
            value = .list(elements.map { ConfigurationTree($0, at: path, locating: location) })
        case .mapping(let settings):
            value = .mapping(
                settings.entries.map { entry in
                    let inner = ConfigurationTree(entry.value, at: path + [entry.key], locating: location)
                    return Entry(key: entry.key, keyLocation: inner.location, tree: inner)
                }
            )
        }
        self.location = location(path)
    }
}
