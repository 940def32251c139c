/// Text in which `${name}` stands for a value of a request; nothing else in it is special.
package struct Template: Sendable, Equatable {
    /// What a name stands for.
    package enum Value: Sendable, Equatable {
        /// `client_ip`: the client's address.
        case clientAddress
        /// `client_port`: the port that it sends from.
        case clientPort
        /// `scheme`: `http` or `https`.
        case scheme
        /// `host`: the host that was asked, without its port.
        case host
        /// `port`: the port that was asked.
        case port
        /// `path`: as it was sent.
        case path
        /// `query`: as it was sent, without its `?`.
        case query
        /// `request_id`: one for all texts of a request.
        case requestID
        /// `certificate_subject`: of the client's certificate.
        case certificateSubject
        /// `header:NAME`.
        case header(String)
        /// `cookie:NAME`.
        case cookie(String)
        /// `query:NAME`: a parameter's value, decoded.
        case parameter(String)
        /// `map:NAME`: what a map has for the request; see ``ValueMap``.
        case map(String)
        /// `1` to `99`: what a group of the route's `path_regex` matched.
        case group(Int)
    }

    /// A piece of the text.
    package enum Part: Sendable, Equatable {
        /// Text that stands for itself.
        case text(String)
        /// A value of the request, or the text behind `|` where a request has none.
        case value(Value, fallback: String)
        /// The same for what only the access log can tell.
        case logged(LogValue, fallback: String)
    }

    /// The pieces in their order.
    package private(set) var parts: [Part] = []
    /// What stands in `${}` and is no name; it stays as it is.
    package private(set) var unknownNames: [String] = []
    package var hasValues: Bool { parts.contains { if case .value = $0 { true } else { false } } }

    package var maps: [String] { parts.compactMap { if case .value(.map(let name), _) = $0 { name } else { nil } } }

    /// Takes a text apart.
    ///
    /// `isForLog`: Whether it is a line of the access log, which has more to tell than a route.
    package init(_ text: String, isForLog: Bool = false) {
        var rest = text[...]
        var literal = ""
        while let start = rest.firstRange(of: "${"), let end = rest[start.upperBound...].firstIndex(of: "}") {
            let inside = rest[start.upperBound..<end]
            let name = inside.prefix { $0 != "|" }
            literal += rest[..<start.lowerBound]
            let fallback = String(inside.dropFirst(name.count + 1))
            let logged = isForLog ? LogValue(rawValue: String(name)) : nil
            if let part = logged.map({ Part.logged($0, fallback: fallback) })
                ?? Self.value(String(name)).map({ Part.value($0, fallback: fallback) })
            {
                if !literal.isEmpty { parts.append(.text(literal)) }
                literal = ""
                parts.append(part)
            } else {
                if !unknownNames.contains(String(name)) { unknownNames.append(String(name)) }
                literal += rest[start.lowerBound...end]
            }
            rest = rest[rest.index(after: end)...]
        }
        literal += rest
        if !literal.isEmpty { parts.append(.text(literal)) }
    }

    /// Names without an argument.
    static let names: [(name: String, value: Value)] = [
        ("client_ip", .clientAddress), ("client_port", .clientPort), ("scheme", .scheme), ("host", .host),
        ("port", .port), ("path", .path), ("query", .query), ("request_id", .requestID),
        ("certificate_subject", .certificateSubject),
    ]

    /// What names there are, for errors.
    static var nameRule: String {
        let all = names.map(\.name) + ["header:NAME", "cookie:NAME", "query:NAME", "map:NAME"]
        return "names are " + all.joined(separator: ", ")
    }

    private static func value(_ name: String) -> Value? {
        if let known = names.first(where: { $0.name == name }) { return known.value }
        if let group = Quantity.integer(name), (1...99).contains(group) { return .group(group) }
        guard let colon = name.firstIndex(of: ":") else { return nil }
        let argument = String(name[name.index(after: colon)...])
        switch name[..<colon] {
        case "header" where Names.isToken(argument): return .header(argument.lowercased())
        case "cookie" where Names.isToken(argument): return .cookie(argument)
        case "map" where Names.isName(argument): return .map(argument)
        case "query" where !argument.isEmpty: return .parameter(argument)
        default: return nil
        }
    }
}
