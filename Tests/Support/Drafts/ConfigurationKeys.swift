import ApusConfiguration

/// All configuration keys, discovered from the parser's "unknown key" errors.
///
/// Tests based on this list therefore cover new keys automatically.
package enum ConfigurationKeys {
    /// The values allowed at a key.
    package struct KeySchema: Sendable, Equatable {
        /// The keys allowed if the value is a mapping.
        package var keys: [String] = []
        /// The keys allowed in each named entry, as in `pools`.
        package var named: [String] = []
        /// The keys allowed in each list element.
        package var listed: [String] = []
        /// The type that the parser asks for when the value is null.
        var value: Value?
    }

    /// A value type that contains no configuration keys.
    indirect enum Value: Sendable, Equatable {
        /// A scalar, with the parser's description of it.
        case single(String)
        /// A list of such values.
        case list(Value?)
        /// A mapping of names to such values.
        case names(Value?)
    }

    /// A position in a YAML file: the surrounding text, its error path, and that path without names and indices.
    private struct ProbeLocation {
        var before = ""
        var after = ""
        var path = ""
        var form = ""

        func key(_ key: String) -> Self {
            Self(
                before: "\(self.before){\(key): ",
                after: "}\(self.after)",
                path: YAMLDraft.path(self.path, key),
                form: YAMLDraft.path(self.form, key)
            )
        }

        /// The first element of a list here.
        var element: Self {
            Self(before: "\(self.before)[", after: "]\(self.after)", path: "\(self.path)[0]", form: self.form)
        }

        /// The value of a named entry here.
        var name: Self {
            var location = self.key(self.form.hasSuffix(".error_pages") ? "404" : "name")
            location.form = self.form
            return location
        }

        /// The errors for a file that has `text` at this position.
        func errors(with text: String) -> [ConfigurationError] {
            ConfigurationKeys.errors(in: "\(self.before)\(text)\(self.after)\n")
        }
    }

    private static let unknown = "zzzzqqqq"

    /// The path of every key, without user-chosen names and list indices.
    package static var paths: Set<String> { Set(self.schemas.keys).subtracting([""]) }

    /// The schema for each path.
    ///
    /// The empty path is the document root.
    package static let schemas: [String: KeySchema] = {
        var schemas = ["": KeySchema(keys: keys(at: ProbeLocation()))]
        var open = schemas[""]?.keys.map { ProbeLocation().key($0) } ?? []
        while let location = open.popLast() {
            guard schemas[location.form] == nil else { continue }
            var form = KeySchema(value: value(at: location))
            for (way, below) in [(\KeySchema.keys, location), (\.named, location.name), (\.listed, location.element)] {
                let found = keys(at: below)
                form[keyPath: way] = found
                open += found.map(below.key)
            }
            schemas[location.form] = form
        }
        return schemas
    }()

    /// The known keys of the mapping at a location; empty if no such mapping is allowed.
    private static func keys(at location: ProbeLocation) -> [String] {
        location.errors(with: "{\(self.unknown): 1}").lazy.compactMap { error in
            guard error.keyPath == YAMLDraft.path(location.path, self.unknown),
                case .keys(let keys, isUnknown: true) = RepairHint(error.message), !keys.isEmpty
            else { return nil }
            return keys
        }.first ?? []
    }

    /// The expected value type; nil if it is unknown or a mapping with known keys.
    private static func value(at location: ProbeLocation, depth: Int = 0) -> Value? {
        guard depth < 4, let error = location.errors(with: "~").first(where: { $0.keyPath == location.path }) else {
            return nil
        }
        switch RepairHint(error.message) {
        case .value(let words): return .single(words)
        case .list: return .list(self.value(at: location.element, depth: depth + 1))
        case .names: return .names(self.value(at: location.name, depth: depth + 1))
        default: return nil
        }
    }

    /// The template variables allowed at a key, taken from the parser's error for an unknown one.
    static func names(in text: String) -> [String] {
        self.errors(in: text).lazy.map(\.message).compactMap { error in
            error.firstRange(of: "variables are ").map {
                error[$0.upperBound...].split(separator: ", ").map(String.init)
            }
        }.first ?? []
    }

    private static func errors(in yaml: String) -> [ConfigurationError] {
        do throws(ConfigurationErrors) {
            _ = try Configuration.load(yaml: yaml, file: "") { _ in nil }
            return []
        } catch {
            return error.errors
        }
    }
}
