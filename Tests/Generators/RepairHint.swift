/// The repair that a parser error suggests.
enum RepairHint: Equatable {
    /// Use a mapping with these keys, or replace an unknown key with one of them.
    case keys([String], isUnknown: Bool)
    /// Use a mapping with user-chosen names as keys.
    case names
    /// Use a list.
    case list
    /// Use a scalar that fits this description.
    case value(String)
    /// Add the missing key.
    case key
    /// Keep only one of these keys.
    case one(of: [String])
    /// Add a condition to the route at this path, which shadows later routes.
    case condition(String)
    /// Remove the value.
    case none
    /// An unrecognized error.
    case other(String)

    init(_ message: String) {
        if message.hasPrefix("required key is missing") {
            self = .key
        } else if let list = Self.rest(of: message, after: "unknown key; known keys are ") {
            self = .keys(Self.names(list), isUnknown: true)
        } else if message.hasPrefix("unknown key") {
            self = .keys([], isUnknown: true)
        } else if let match = message.firstMatch(of: #/^never matches, because (\S+) matches/#) {
            self = .condition(String(match.1))
        } else if let match = message.replacing("'", with: "").firstMatch(
            of: #/^(?:must have exactly one of|has)? ?(\w+(?:(?:, | and )\w+)+)(?: are mutually|;|$)/#
        ) {
            self = .one(of: Self.names(String(match.1).replacing(" and ", with: ", ")))
        } else if let rest = Self.rest(of: message, after: "must be ") {
            self = Self.expected(rest.firstRange(of: ", got ").map { String(rest[..<$0.lowerBound]) } ?? rest)
        } else if ["remove it", "twice", "has no effect", "no such file", "in the 'maps' section"].contains(
            where: message.contains
        ) {
            self = .none
        } else {
            self = .other(message)
        }
    }

    private static func expected(_ words: String) -> Self {
        let keys = ["a mapping with the keys ", "a mapping with the key "].lazy.compactMap {
            self.rest(of: words, after: $0)
        }
        if let list = keys.first { return .keys(self.names(list), isUnknown: false) }
        if words.hasPrefix("a mapping of ") { return .names }
        return words.hasPrefix("a list of ") ? .list : .value(words)
    }

    private static func rest(of text: String, after sign: String) -> String? {
        text.hasPrefix(sign) ? String(text.dropFirst(sign.count)) : nil
    }

    private static func names(_ list: String) -> [String] { list.split(separator: ", ").map(String.init) }
}
