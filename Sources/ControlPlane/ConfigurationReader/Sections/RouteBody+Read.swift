import ApusConfiguration

extension Route.Body {
    private static let comparisonKeys = ["equals", "prefix", "regex", "present"]
    /// The maximum number of tokens in a JSON pointer.
    private static let maxJSONPointerDepth = 32

    /// Parses `match.body`: an optional JSON pointer or form field, and exactly one comparison.
    static func read(_ field: ConfigurationValue) -> Self? {
        guard let section = ConfigurationSection(field, RouteKeys.body) else { return nil }
        let limit = section.size("limit")
        let json = section.field("json_pointer")
        let form = section.field("form_field")
        if json != nil, form != nil {
            field.reportError("'json_pointer' and 'form_field' are mutually exclusive; keep one")
        }
        var selector = Selector.whole
        if let json {
            guard let pointer = readJSONPointer(json) else { return nil }
            selector = .json(pointer: pointer)
        } else if let form {
            guard let name = form.text(expecting: "the name of a form's field") else { return nil }
            selector = .form(name: name)
        }
        let presentKeys = comparisonKeys.filter { section.field($0) != nil }
        guard presentKeys.count == 1 else {
            field.reportError("must have exactly one of 'equals', 'prefix', 'regex' and 'present'")
            return nil
        }
        if selector == .whole, let other = presentKeys.first, other != "regex" {
            section.field(other)?.reportError(
                "needs 'json_pointer' or 'form_field'; only 'regex' can match the whole body"
            )
            return nil
        }
        guard let test = readComparison(section, isJSON: json != nil, isFullMatch: selector != .whole) else {
            return nil
        }
        return Self(selector: selector, test: test, maxBodyBytes: limit)
    }

    private static func readComparison(_ section: ConfigurationSection, isJSON: Bool, isFullMatch: Bool) -> Test? {
        section.readOptional("equals") { field in
            if isJSON, case .plain(let text) = field.value, Self.isJSONLiteral(text) { return .literal(text) }
            let text = field.secretText(expecting: "a value")
            // The warning would print the secret.
            if case .secret = field.value { return text.map(Test.text) }
            if let regex = text.flatMap(PatternConverter.regex(forGlobValue:)) {
                field.reportWarning(
                    "* is taken literally; write regex: \(DiagnosticFormatter.quoted(regex)) instead of equals"
                )
            }
            return text.map(Test.text)
        }
            ?? section.readOptional("prefix") { field in
                guard let text = field.secretText(expecting: "a prefix") else { return nil }
                guard !text.isEmpty else {
                    field.reportError("must not be empty; {present: true} matches any value")
                    return nil
                }
                return .prefix(text)
            }
            ?? section.readOptional("regex") { $0.parseRegex(isFullMatch: isFullMatch).map(Test.regex) }
            ?? section.readOptional("present") { $0.boolean().map(Test.present) }
    }

    /// The unescaped tokens of an RFC 6901 pointer.
    static func readJSONPointer(_ field: ConfigurationValue) -> [String]? {
        let expected = "a JSON pointer such as /user/plan"
        guard let text = field.text(expecting: expected) else { return nil }
        if text.isEmpty { return [] }
        guard text.hasPrefix("/") else {
            field.reportExpected(expected, remedy: "a pointer must begin with /")
            return nil
        }
        let tokens = text.dropFirst().split(separator: "/", omittingEmptySubsequences: false)
        guard tokens.count <= maxJSONPointerDepth else {
            field.reportError("must have at most \(maxJSONPointerDepth) segments, got \(tokens.count)")
            return nil
        }
        var unescaped: [String] = []
        for token in tokens {
            guard let token = Self.unescapeJSONPointerToken(token) else {
                field.reportExpected(expected, remedy: "write ~0 for ~ and ~1 for / within a name")
                return nil
            }
            unescaped.append(token)
        }
        return unescaped
    }

    private static func unescapeJSONPointerToken(_ token: Substring) -> String? {
        var text = ""
        var characters = token.unicodeScalars.makeIterator()
        while let scalar = characters.next() {
            guard scalar == "~" else {
                text.unicodeScalars.append(scalar)
                continue
            }
            switch characters.next() {
            case "0": text += "~"
            case "1": text += "/"
            default: return nil
            }
        }
        return text
    }

    /// Whether text without quotes is a JSON number, `true`, `false` or `null`.
    private static func isJSONLiteral(_ text: String) -> Bool {
        if ["true", "false", "null"].contains(text) { return true }
        var rest = Array(text.utf8)[...]
        func consumeDigits() -> Int {
            let count = rest.prefix { (0x30...0x39).contains($0) }.count
            rest = rest.dropFirst(count)
            return count
        }
        if rest.first == UInt8(ascii: "-") { rest = rest.dropFirst() }
        let startsWithZero = rest.first == UInt8(ascii: "0")
        let whole = consumeDigits()
        guard whole == 1 || (whole > 1 && !startsWithZero) else { return false }
        if rest.first == UInt8(ascii: ".") {
            rest = rest.dropFirst()
            guard consumeDigits() > 0 else { return false }
        }
        if rest.first == UInt8(ascii: "e") || rest.first == UInt8(ascii: "E") {
            rest = rest.dropFirst()
            if rest.first == UInt8(ascii: "+") || rest.first == UInt8(ascii: "-") { rest = rest.dropFirst() }
            guard consumeDigits() > 0 else { return false }
        }
        return rest.isEmpty
    }
}
