/// What an error of the parser asks for.
enum Wish: Equatable {
    /// A mapping with some of these keys, or one of them in the place of an unknown key.
    case keys([String], isUnknown: Bool)
    /// A mapping whose keys are names of the writer's choice.
    case names
    /// A list.
    case list
    /// A single value that these words describe.
    case value(String)
    /// The key, which is missing.
    case key
    /// Only one of these keys.
    case one(of: [String])
    /// A condition for the route at this path, behind which others stand that would have no turn.
    case condition(String)
    /// Nothing.
    case none
    /// Anything else.
    case other(String)

    init(_ message: String) {
        if message.hasPrefix("required key is missing") {
            self = .key
        } else if let list = Self.rest(of: message, behind: "unknown key; known keys are ") {
            self = .keys(Self.names(list), isUnknown: true)
        } else if message.hasPrefix("unknown key") {
            self = .keys([], isUnknown: true)
        } else if let match = message.firstMatch(of: #/^never matches, because (\S+) matches/#) {
            self = .condition(String(match.1))
        } else if let match = message.firstMatch(
            of: #/^(?:must have exactly one of|has)? ?(\w+(?:(?:, | and )\w+)+)(?: exclude|;|$)/#
        ) {
            self = .one(of: Self.names(String(match.1).replacing(" and ", with: ", ")))
        } else if let rest = Self.rest(of: message, behind: "must be ") {
            self = Self.expected(rest.firstRange(of: ", got ").map { String(rest[..<$0.lowerBound]) } ?? rest)
        } else if ["remove it", "twice", "has no effect", "no such file", "add it to maps"].contains(
            where: message.contains
        ) {
            self = .none
        } else {
            self = .other(message)
        }
    }

    private static func expected(_ words: String) -> Self {
        let keys = ["a mapping with the keys ", "a mapping with the key "].lazy.compactMap {
            self.rest(of: words, behind: $0)
        }
        if let list = keys.first { return .keys(self.names(list), isUnknown: false) }
        if words.hasPrefix("a mapping of ") { return .names }
        return words.hasPrefix("a list of ") ? .list : .value(words)
    }

    private static func rest(of text: String, behind sign: String) -> String? {
        text.hasPrefix(sign) ? String(text.dropFirst(sign.count)) : nil
    }

    private static func names(_ list: String) -> [String] { list.split(separator: ", ").map(String.init) }
}
