import ApusConfiguration

/// The keys that the configuration knows, found out from what the parser says of a key that it does not know.
///
/// So a new key is in every test that begins with this list.
package enum ConfigurationKeys {
    /// What may stand at a key.
    package struct Form: Sendable, Equatable {
        /// The keys of its own mapping.
        package var keys: [String] = []
        /// The keys of the mappings that belong to names below it, as those of `pools`.
        package var named: [String] = []
        /// The keys of the mappings in its list.
        package var listed: [String] = []
        /// What the parser says that it expects where nothing stands.
        var value: Value?
    }

    /// A value that has no keys of the configuration.
    indirect enum Value: Sendable, Equatable {
        /// A single value that these words describe.
        case single(String)
        /// A list of such values.
        case list(Value?)
        /// A mapping of names to such values.
        case names(Value?)
    }

    /// A place in a file: the text before and behind it, its path as errors have it, and that without names and lists' elements.
    private struct Place {
        var before = ""
        var after = ""
        var path = ""
        var form = ""

        func key(_ key: String) -> Self {
            Self(
                before: "\(self.before){\(key): ",
                after: "}\(self.after)",
                path: Draft.path(self.path, key),
                form: Draft.path(self.form, key)
            )
        }

        /// The first element of a list here.
        var element: Self {
            Self(before: "\(self.before)[", after: "]\(self.after)", path: "\(self.path)[0]", form: self.form)
        }

        /// What belongs to a name here.
        var name: Self {
            var place = self.key("name")
            place.form = self.form
            return place
        }

        /// What is wrong with a file that has a text here.
        func errors(with text: String) -> [ConfigurationError] {
            ConfigurationKeys.errors(in: "\(self.before)\(text)\(self.after)\n")
        }
    }

    private static let unknown = "zzzzqqqq"

    /// Every key with the keys it stands below, without the names that users give and without lists' elements.
    package static var paths: Set<String> { Set(self.forms.keys).subtracting([""]) }

    /// By the same paths, what may stand at each key; the whole file is the empty path.
    package static let forms: [String: Form] = {
        var forms = ["": Form(keys: keys(at: Place()))]
        var open = forms[""]?.keys.map { Place().key($0) } ?? []
        while let place = open.popLast() {
            guard forms[place.form] == nil else { continue }
            var form = Form(value: value(at: place))
            for (way, below) in [(\Form.keys, place), (\.named, place.name), (\.listed, place.element)] {
                let found = keys(at: below)
                form[keyPath: way] = found
                open += found.map(below.key)
            }
            forms[place.form] = form
        }
        return forms
    }()

    /// The keys of the mapping at a place; none when no mapping with known keys may stand there.
    private static func keys(at place: Place) -> [String] {
        place.errors(with: "{\(self.unknown): 1}").lazy.compactMap { error in
            guard error.path == Draft.path(place.path, self.unknown),
                case .keys(let keys, isUnknown: true) = Wish(error.message), !keys.isEmpty
            else { return nil }
            return keys
        }.first ?? []
    }

    /// What is expected at a place; nil where that is a mapping with known keys, or is not said.
    private static func value(at place: Place, depth: Int = 0) -> Value? {
        guard depth < 4, let error = place.errors(with: "~").first(where: { $0.path == place.path }) else { return nil }
        switch Wish(error.message) {
        case .value(let words): return .single(words)
        case .list: return .list(self.value(at: place.element, depth: depth + 1))
        case .names: return .names(self.value(at: place.name, depth: depth + 1))
        default: return nil
        }
    }

    /// The names that `${}` may have in texts that a key takes, which the parser lists when it is asked for another one.
    static func names(in text: String) -> [String] {
        self.errors(in: text).lazy.map(\.message).compactMap { error in
            error.firstRange(of: "names are ").map { error[$0.upperBound...].split(separator: ", ").map(String.init) }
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
