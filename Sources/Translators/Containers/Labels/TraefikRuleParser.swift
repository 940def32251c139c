import ApusConfiguration
import ConfigurationReader

/// Parses a Traefik router rule, such as ``Host(`shop.example.com`) && PathPrefix(`/api`)``.
struct TraefikRuleParser {
    struct ParseError: Error {
        var message: String
    }

    private static let maxNestingDepth = 32
    private static let maxRuleBytes = 4_096

    private var remainingInput: Substring
    private var nestingDepth = 0

    static func parseExpression(of text: String) throws(ParseError) -> ConditionExpression {
        guard text.utf8.count <= maxRuleBytes else {
            throw ParseError(message: "must be at most \(maxRuleBytes) bytes long")
        }
        // Docker does not strip the quotes around values from a label file. No Traefik rule begins with a quote, so
        // remove them.
        let isQuoted = text.count > 1 && text.first == text.last && ["\"", "'"].contains(text.first)
        var rule = Self(remainingInput: isQuoted ? text.dropFirst().dropLast() : text[...])
        let expression = try rule.parseDisjunction()
        guard rule.nextCharacter == nil else {
            throw ParseError(
                message: "has a syntax error at \(DiagnosticFormatter.quoted(String(rule.remainingInput)))"
            )
        }
        return expression
    }

    private init(remainingInput: Substring) { self.remainingInput = remainingInput }

    // MARK: Tokens

    /// The next character other than white space.
    private var nextCharacter: Character? {
        mutating get {
            remainingInput = remainingInput.drop(while: \.isWhitespace)
            return remainingInput.first
        }
    }

    private mutating func consumeIfPresent(_ token: String) -> Bool {
        guard nextCharacter != nil, remainingInput.hasPrefix(token) else { return false }
        remainingInput = remainingInput.dropFirst(token.count)
        return true
    }

    private mutating func expect(_ token: String) throws(ParseError) {
        guard !consumeIfPresent(token) else { return }
        let position =
            remainingInput.isEmpty ? "at its end" : "before \(DiagnosticFormatter.quoted(String(remainingInput)))"
        throw ParseError(message: "lacks \(token) \(position)")
    }

    /// Parses a string in backticks, or in double quotes with backslash escapes.
    private mutating func parseArgument() throws(ParseError) -> String {
        if let quote = nextCharacter, quote == "`" || quote == "\"" {
            var text = ""
            remainingInput = remainingInput.dropFirst()
            while let character = remainingInput.popFirst() {
                if character == quote { return text }
                let isEscape =
                    quote == "\"" && character == "\\"
                    && (remainingInput.first == "\\" || remainingInput.first == quote)
                text.append(isEscape ? remainingInput.removeFirst() : character)
            }
        }
        throw ParseError(message: "must have its values in backticks, such as Host(`shop.example.com`)")
    }

    // MARK: Conditions

    private mutating func parseDisjunction() throws(ParseError) -> ConditionExpression {
        var parts = [try parseConjunction()]
        while consumeIfPresent("||") { parts.append(try parseConjunction()) }
        return parts.count == 1 ? parts[0] : .any(parts)
    }

    private mutating func parseConjunction() throws(ParseError) -> ConditionExpression {
        var parts = [try parseOperand()]
        while consumeIfPresent("&&") { parts.append(try parseOperand()) }
        return parts.count == 1 ? parts[0] : .all(parts)
    }

    private mutating func parseOperand() throws(ParseError) -> ConditionExpression {
        nestingDepth += 1
        defer { nestingDepth -= 1 }
        guard nestingDepth <= Self.maxNestingDepth else { throw ParseError(message: "is nested too deeply") }
        if consumeIfPresent("!") { return .not(try parseOperand()) }
        if consumeIfPresent("(") {
            let inner = try parseDisjunction()
            try expect(")")
            return inner
        }
        _ = nextCharacter
        let name = String(remainingInput.prefix { $0.isLetter })
        remainingInput = remainingInput.dropFirst(name.count)
        try expect("(")
        var values = [try parseArgument()]
        while consumeIfPresent(",") { values.append(try parseArgument()) }
        try expect(")")
        return try Self.condition(forMatcher: name, arguments: values)
    }

    private static func condition(forMatcher name: String, arguments values: [String]) throws(ParseError)
        -> ConditionExpression
    {
        /// Builds the condition for a `Header` or `Query` matcher, whose arguments are a name and a value.
        func nameValueCondition(_ subject: (String) -> RequestCondition.Subject, _ kind: StringMatchPattern.Kind)
            throws(ParseError)
            -> ConditionExpression
        {
            // Older Traefik versions use a single `name=value` argument.
            let parts = values.count == 1 ? values[0].split(separator: "=", maxSplits: 1).map(String.init) : values
            guard parts.count == 2 else { throw ParseError(message: "\(name) needs a name and a value") }
            return .condition(subject(parts[0]), [StringMatchPattern(kind: kind, text: parts[1])])
        }
        switch name.lowercased() {
        case "host", "hostheader":
            if let url = values.first(where: { $0.contains("/") }) {
                throw ParseError(
                    message: "must have a host without scheme and path, got \(DiagnosticFormatter.quoted(url))"
                )
            }
            return .condition(.host, values.map { .exact($0) })
        case "hostregexp":
            return .condition(
                .host,
                values.map { value in
                    var pattern = parseMatcherRegex(value, defaultPlaceholderRegex: "[^.]+")
                    // The Host header may include a port.
                    if pattern.kind == .whole { pattern.text += "(?::[0-9]+)?" }
                    return pattern
                }
            )
        case "path": return .condition(.path, values.map { pathPattern($0, kind: .exact) })
        case "pathprefix": return .condition(.path, values.map { pathPattern($0, kind: .prefix) })
        case "pathregexp": return .condition(.path, values.map { StringMatchPattern(kind: .regexSearch, text: $0) })
        case "method": return .condition(.method, values.map { .exact($0.uppercased()) })
        case "clientip": return .condition(.client, values.map { .exact($0) })
        case "header", "headers": return try nameValueCondition(RequestCondition.Subject.header, .exact)
        case "headerregexp", "headersregexp":
            return try nameValueCondition(RequestCondition.Subject.header, .regexSearch)
        case "query": return try nameValueCondition(RequestCondition.Subject.query, .exact)
        case "queryregexp": return try nameValueCondition(RequestCondition.Subject.query, .regexSearch)
        default: throw ParseError(message: "has the unknown matcher \(DiagnosticFormatter.quoted(name))")
        }
    }

    /// Parses a path, which in older Traefik versions may have placeholders such as `{id:[0-9]+}`.
    private static func pathPattern(_ path: String, kind: StringMatchPattern.Kind) -> StringMatchPattern {
        guard path.contains(placeholderRegex) else { return StringMatchPattern(kind: kind, text: path) }
        let pattern = parseMatcherRegex(path, defaultPlaceholderRegex: "[^/]+")
        return kind == .prefix ? StringMatchPattern(kind: .whole, text: "\(pattern.text).*") : pattern
    }

    private static var placeholderRegex: Regex<(Substring, Substring?)> { #/\{[A-Za-z_]\w*(?::([^{}]*))?\}/# }

    /// Parses the regex of a Traefik matcher.
    ///
    /// If it has placeholders such as `{id:[0-9]+}`, the text around them is literal and the whole value must match.
    private static func parseMatcherRegex(_ text: String, defaultPlaceholderRegex: String) -> StringMatchPattern {
        var (whole, end) = ("", text.startIndex)
        for match in text.matches(of: placeholderRegex) {
            whole += RegexEscaper.escaped(String(text[end..<match.range.lowerBound]))
            whole += "(?:\(match.output.1.map(String.init) ?? defaultPlaceholderRegex))"
            end = match.range.upperBound
        }
        guard end > text.startIndex else { return StringMatchPattern(kind: .regexSearch, text: text) }
        return StringMatchPattern(kind: .whole, text: whole + RegexEscaper.escaped(String(text[end...])))
    }
}
