import HTTPWire

/// What an HTTP `PURGE` request asks for, by the conventions of plugins for Varnish and nginx.
package enum PurgeScope: Equatable {
    case url(String)
    case prefix(String)
    /// A path that looks like a pattern, but may be the name of a page, as in `/wiki/A*`.
    case pattern(String)
    /// A header selects the responses, by tags or a pattern.
    case header(name: String)

    /// The parts of the names of such headers.
    private static let selectorWords: Set<Substring> = [
        "tag", "tags", "xkey", "ykey", "surrogate", "group", "groups", "pattern", "regex", "regexp", "ban",
        "invalidate",
    ]
    private static let selectorNames: Set<String> = [
        "key", "x-key", "x-url", "x-purge-url", "x-location-id", "x-litespeed-purge",
    ]
    /// The values of `X-Purge-Method` that mean one URL.
    private static let urlMethods: Set<String> = ["", "default", "exact", "page", "url"]

    package init(path: String, head: UnsafeRawBufferPointer) {
        var regexHeader: String?
        for line in HeaderLines(head) {
            let (name, value): (String, String) = (line.lowercaseName, line.tokens.joined())
            let isMethod: Bool = name.hasSuffix("purge-method")
            if isMethod, value == "regex" {
                regexHeader = name
            } else if isMethod ? !Self.urlMethods.contains(value) : Self.isSelector(name) {
                self = .header(name: name)
                return
            }
        }
        let wildcard: String? = [".*", "*"].first { path.hasSuffix("/" + $0) }
        let rest: String = String(path.dropLast(wildcard?.count ?? 0))
        // Parentheses and the like are common in the names of pages, so they count only in what is clearly a regex.
        let special: String = regexHeader != nil || wildcard == ".*" ? "*^|\\[({+$" : "*^|\\["
        if rest.contains(where: { special.contains($0) }) || ["$", ".+", ".+)"].contains(where: rest.hasSuffix) {
            self = .pattern(path)
        } else if wildcard != nil {
            self = .prefix(rest)
        } else {
            self = regexHeader.map { .header(name: $0) } ?? .url(path)
        }
    }

    /// Returns the key to purge for a host, if any.
    package func key(host: String) -> PurgeKey? {
        switch self {
        case .url(let path), .pattern(let path): .url(host: host, target: path)
        case .prefix(let path): .prefix(host: host, target: path)
        case .header: nil
        }
    }

    private static func isSelector(_ name: String) -> Bool {
        // A tracer adds this header to all of an application's requests.
        guard name != "x-datadog-tags" else { return false }
        return self.selectorNames.contains(name)
            || name.split { !$0.isLetter }.contains(where: self.selectorWords.contains)
    }
}
