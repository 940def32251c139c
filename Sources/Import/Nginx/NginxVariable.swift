import ApusConfiguration

/// The variables that nginx predefines.
enum NginxVariable {
    /// Finds the first `$variable` in a string whose name satisfies the predicate.
    static func first(in text: String, where isWanted: (String) -> Bool) -> (name: String, range: Range<String.Index>)?
    {
        for match in text.matches(of: #/\$(?:\{(\w+)\}|(\w+))/#) {
            let name = String(match.output.1 ?? match.output.2 ?? "")
            if isWanted(name) { return (name, match.range) }
        }
        return nil
    }

    /// The request attribute for a variable, or nil if routes cannot match on it.
    static func subject(_ name: String) -> Condition.Subject? {
        switch name {
        case "host", "http_host": .host
        case "uri", "document_uri", "request_uri": .path
        case "request_method": .method
        case "remote_addr", "binary_remote_addr", "realip_remote_addr": .client
        case "ssl_preread_server_name": .serverName
        case "ssl_client_verify": .header("x-forwarded-client-cert")
        case _ where name.hasPrefix("http_"): .header(String(name.dropFirst(5)).replacing("_", with: "-"))
        case _ where name.hasPrefix("cookie_"): .cookie(String(name.dropFirst(7)))
        case _ where name.hasPrefix("arg_"): .query(String(name.dropFirst(4)))
        default: nil
        }
    }

    /// A condition that a string with variables has a value, in `map` syntax: `~` starts a regex.
    ///
    /// `isMapKey`: Map keys are case-insensitive. `depth`: The recursion depth; variables may be cyclic.
    static func condition(
        _ source: String,
        _ wanted: String,
        in scope: NginxScope,
        isMapKey: Bool = false,
        depth: Int = 0
    ) -> ConditionExpression {
        guard source.contains("$") else { return .constant(matchesLiteral(source, wanted, ignoresCase: isMapKey)) }
        let name = String(source.filter { !"${}".contains($0) })
        guard source.hasPrefix("$"), source.dropFirst().allSatisfy({ $0.isLetter || $0.isNumber || "_{}".contains($0) })
        else { return mapCondition(source, wanted, in: scope, isMapKey: isMapKey) }
        if scope.variables[name] != nil {
            guard depth < 4 else { return .unknown(source) }
            return firstMatchCondition(scope.possibleValues(source)) {
                condition($0, wanted, in: scope, isMapKey: isMapKey, depth: depth + 1)
            }
        }
        // The map is too large to expand into a condition per key.
        if let map = scope.mapName(of: name).map({ Condition.Subject.map($0) }) {
            if wanted.isEmpty { return .not(.condition(map, [.anything])) }
            return .condition(map, [pattern(wanted, isHost: false)])
        }
        if name == "invalid_referer" {
            let isValid = NginxReferer.validRefererCondition(in: scope)
            return wanted.isEmpty ? isValid : wanted == "1" ? .not(isValid) : .constant(false)
        }
        var pattern = pattern(wanted, isHost: subject(name) == .host)
        switch name {
        case "scheme":
            return pattern.text == "https" ? .secure : pattern.text == "http" ? .not(.secure) : .unknown(source)
        case "https": return pattern.text.isEmpty ? .not(.secure) : .secure
        case "server_port": return Int(pattern.text).map { .port($0) } ?? .unknown(source)
        case "ssl_client_verify" where pattern.text == "SUCCESS":
            return .condition(.header("x-forwarded-client-cert"), [.anything])
        case "ssl_client_verify": return .not(.condition(.header("x-forwarded-client-cert"), [.anything]))
        // A path match excludes the query.
        case "request_uri" where pattern.kind == .exact || pattern.text.contains("\\?"):
            return mapCondition("$uri$is_args$args", wanted, in: scope, isMapKey: isMapKey)
        default: break
        }
        guard let subject = subject(name), subject != .client || pattern.kind == .exact else {
            return mapCondition(source, wanted, in: scope, isMapKey: isMapKey)
        }
        let hasCase = ![.host, .client, .method, .serverName].contains(subject)
        if isMapKey, hasCase, pattern.text.contains(where: \.isLetter), pattern.kind == .exact {
            pattern.ignoresCase = true
        }
        return .condition(subject, [pattern])
    }

    /// Uses a generated map to test a value that routes cannot match directly.
    private static func mapCondition(_ source: String, _ wanted: String, in scope: NginxScope, isMapKey: Bool)
        -> ConditionExpression
    {
        guard let key = NginxTemplate(scope: scope).template(source), key.contains("${") else {
            return .unknown(source)
        }
        let isRegex = wanted.hasPrefix("~")
        let pattern =
            isRegex ? pattern(wanted, isHost: false) : Pattern(kind: .whole, text: Pattern.escaped(wanted))
        let ignoresCase = pattern.ignoresCase || isMapKey && !isRegex
        // Map regexes are unanchored, as in nginx.
        let expression = (ignoresCase ? "(?i)" : "") + (isRegex ? pattern.text : "^\(pattern.text)$")
        let name = scope.generatedMaps.registerMap(
            of: key,
            matching: expression,
            "1",
            as: "is-\(source.filter { $0.isLetter || $0 == "_" })"
        )
        return .condition(.map(name), [.anything])
    }

    /// The condition that the first applicable value satisfies the predicate.
    static func firstMatchCondition(_ values: [NginxScope.PossibleValue], _ predicate: (String) -> ConditionExpression)
        -> ConditionExpression
    {
        values.reversed().reduce(.constant(false)) { rest, value in
            let here = predicate(value.text)
            if value.when == .constant(true) { return here }
            switch here {
            case .constant(true): return .any([value.when, rest])
            case .constant(false): return .all([.not(value.when), rest])
            default: return .any([.all([value.when, here]), .all([.not(value.when), rest])])
            }
        }
    }

    private static func matchesLiteral(_ text: String, _ wanted: String, ignoresCase: Bool) -> Bool {
        guard wanted.hasPrefix("~") else {
            return ignoresCase ? text.lowercased() == wanted.lowercased() : text == wanted
        }
        let regex = String(wanted.drop { $0 == "~" || $0 == "*" })
        return Pattern(kind: .regexSearch, text: regex, ignoresCase: wanted.hasPrefix("~*")).matches(text) == true
    }

    private static func pattern(_ text: String, isHost: Bool) -> Pattern {
        if text.hasPrefix("~*") {
            return Pattern(kind: .regexSearch, text: String(text.dropFirst(2)), ignoresCase: true)
        }
        if text.hasPrefix("~") { return Pattern(kind: .regexSearch, text: String(text.dropFirst())) }
        let text = text.hasPrefix("\\") ? String(text.dropFirst()) : text
        if isHost, text.hasPrefix("*.") { return Pattern(kind: .suffix, text: String(text.dropFirst())) }
        if isHost, text.hasPrefix("."), text.count > 1 { return Pattern(kind: .suffix, text: text) }
        return .exact(text)
    }
}
