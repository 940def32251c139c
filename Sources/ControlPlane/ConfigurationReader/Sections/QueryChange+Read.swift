import ApusConfiguration

extension Route.QueryChange {
    /// The maximum number of parameters in `set` or `remove`.
    private static let maxParameters = 64

    /// Parses a replacement query, or a mapping of changes to the client's query.
    static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping = field.value else {
            guard
                let text = field.text(
                    expecting: "a query such as lang=de, or a mapping with the keys 'set' and 'remove'"
                )
            else { return nil }
            guard NameSyntax.isVisibleASCII(text) || text.isEmpty, !text.contains("#"), !text.hasPrefix("?") else {
                field.reportExpected(
                    "a query such as lang=de&page=1",
                    remedy: "leave the ? out, and percent-encode spaces, # and non-ASCII characters"
                )
                return nil
            }
            return .whole(text)
        }
        guard let section = ConfigurationSection(field, RouteKeys.query) else { return nil }
        let set = section.field("set")?.namedEntries("names and values of parameters", limit: maxParameters) ?? []
        let removed = section.field("remove")?.list(of: "names of parameters", limit: maxParameters) ?? []
        if set.isEmpty, removed.isEmpty { field.reportError("changes nothing; specify 'set' or 'remove'") }
        return .parameters(
            set: set.compactMap { entry in
                if entry.name.isEmpty { entry.reportErrorAtKey("the parameter name is empty; add one") }
                return entry.field.text(expecting: "a value").map { Route.Parameter(name: entry.name, value: $0) }
            },
            removed: removed.compactMap { $0.text(expecting: "the name of a parameter") }
        )
    }
}
