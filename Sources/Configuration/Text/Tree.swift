/// A value of a configuration file and where it stands; what the YAML library's nodes become.
package struct Tree: Sendable, Equatable {
    package var value: Value
    package var location: SourceLocation

    /// What a value can be.
    ///
    /// What plain text means is decided by the rule of its key, never by YAML's type guessing.
    package indirect enum Value: Sendable, Equatable {
        /// Text without quotes.
        case plain(String)
        /// Text in quotes, or a block of text.
        case quoted(String)
        /// Text that is wholly or partly a file's (`${file:PATH}`), and which nobody may be shown.
        case secret(String)
        case list([Tree])
        /// A mapping, in the file's order; keys are unique.
        case mapping([Entry])
        /// Something already reported; readers pass over it in silence.
        case invalid

        /// The text of a plain or quoted value.
        var scalar: String? {
            switch self {
            case .plain(let text), .quoted(let text): text
            case .secret, .list, .mapping, .invalid: nil
            }
        }

        /// What a word for a truth value says, with quotes or without: `true`, `yes`, `on` or their opposites.
        var truth: Bool? {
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
        package var tree: Tree
    }
}

extension Tree {
    /// A value as it would be read from a file; `location`: Says where the value at a path of keys stands.
    init(_ setting: Setting, at path: [String] = [], locating location: ([String]) -> SourceLocation) {
        switch setting {
        case .text(let text):
            let plain = Value.plain(text)
            // It is a text even where that is empty.
            value = plain.isEmpty ? .quoted(text) : plain
        case .list(let elements):
            value = .list(elements.map { Tree($0, at: path, locating: location) })
        case .mapping(let settings):
            value = .mapping(
                settings.entries.map { entry in
                    let inner = Tree(entry.value, at: path + [entry.key], locating: location)
                    return Entry(key: entry.key, keyLocation: inner.location, tree: inner)
                }
            )
        }
        self.location = location(path)
    }
}
