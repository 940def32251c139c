import ApusConfiguration
import Base
import ConfigurationReader

/// Finds nginx's predefined variables in strings, and translates tests on them into routing conditions.
enum NginxBuiltinVariables {
    /// Finds the first `$variable` in a string whose name satisfies the predicate.
    static func firstVariable(in text: String, where isWanted: (String) -> Bool) -> (
        name: String, range: Range<String.Index>
    )? {
        variables(in: text).first { isWanted($0.name) }
    }

    /// Finds each `$variable` and `${variable}` in a string.
    static func variables(in text: String) -> [(name: String, range: Range<String.Index>)] {
        guard text.contains("$") else { return [] }
        let bytes: String.UTF8View = text.utf8
        var found: [(name: String, range: Range<String.Index>)] = []
        var end: String.Index = bytes.startIndex
        func skip(_ isWanted: (UInt8) -> Bool) -> Bool {
            guard end < bytes.endIndex, isWanted(bytes[end]) else { return false }
            end = bytes.index(after: end)
            return true
        }
        while true {
            while skip({ $0 != UInt8(ascii: "$") }) {}
            let start: String.Index = end
            guard skip({ _ in true }) else { return found }
            let hasBrace: Bool = skip { $0 == UInt8(ascii: "{") }
            let nameStart: String.Index = end
            while skip({
                ($0 | 0x20) &- UInt8(ascii: "a") < 26 || $0 &- UInt8(ascii: "0") < 10 || $0 == UInt8(ascii: "_")
            }) {}
            let name: String = String(Substring(bytes[nameStart..<end]))
            if !name.isEmpty, !hasBrace || skip({ $0 == UInt8(ascii: "}") }) { found.append((name, start..<end)) }
        }
    }

    /// The request attribute for a variable, or nil if routes cannot match on it.
    static func conditionSubject(forVariable name: String) -> RequestCondition.Subject? {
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

    /// Returns a routing condition that compares a string containing nginx variables with an expected value.
    ///
    /// As in an nginx `map`, an expected value that starts with `~` is a regex, and `isMapKey` makes other values
    /// case-insensitive. `recursionDepth` bounds the recursion, because variables may reference each other.
    static func condition(
        that nginxTemplate: String,
        matches expectedPattern: String,
        in scope: NginxScope,
        isMapKey: Bool = false,
        recursionDepth: Int = 0
    ) -> ConditionExpression {
        guard nginxTemplate.contains("$") else {
            return .constant(matchesLiteral(nginxTemplate, expectedPattern, ignoresCase: isMapKey))
        }
        let name = String(nginxTemplate.filter { !"${}".contains($0) })
        guard nginxTemplate.hasPrefix("$"),
            nginxTemplate.dropFirst().allSatisfy({ $0.isLetter || $0.isNumber || "_{}".contains($0) })
        else {
            return conditionUsingGeneratedMap(
                that: nginxTemplate,
                matches: expectedPattern,
                in: scope,
                isMapKey: isMapKey
            )
        }
        if scope.possibleValuesByVariable[name] != nil {
            guard recursionDepth < 4 else { return .unknown(nginxTemplate) }
            return conditionOnVariable(possibleValues: scope.possibleExpansions(of: nginxTemplate)) {
                condition(
                    that: $0,
                    matches: expectedPattern,
                    in: scope,
                    isMapKey: isMapKey,
                    recursionDepth: recursionDepth + 1
                )
            }
        }
        // The variable's possible values are not known at import time, as for a large nginx `map`, so test the Apus
        // map's result at run time.
        if let map = scope.mapName(of: name).map({ RequestCondition.Subject.map($0) }) {
            if expectedPattern.isEmpty { return .not(.condition(map, [.anything])) }
            var pattern: StringMatchPattern = parseMatchPattern(expectedPattern, isHost: false)
            if isMapKey, pattern.kind == .exact, pattern.text.contains(where: \.isLetter) { pattern.ignoresCase = true }
            guard pattern.matches("") == true else { return .condition(map, [pattern]) }
            return .any([.condition(map, [pattern]), .not(.condition(map, [.anything]))])
        }
        return conditionOnBuiltinVariable(
            named: name,
            writtenAs: nginxTemplate,
            matches: expectedPattern,
            in: scope,
            isMapKey: isMapKey
        )
    }

    /// Translates a test of a variable that nginx itself defines.
    private static func conditionOnBuiltinVariable(
        named name: String,
        writtenAs nginxTemplate: String,
        matches expectedPattern: String,
        in scope: NginxScope,
        isMapKey: Bool
    ) -> ConditionExpression {
        if name == "invalid_referer" {
            let isValid = NginxRefererTranslator.validRefererCondition(in: scope)
            return expectedPattern.isEmpty ? isValid : expectedPattern == "1" ? .not(isValid) : .constant(false)
        }
        var pattern = parseMatchPattern(expectedPattern, isHost: conditionSubject(forVariable: name) == .host)
        func either(_ value: String, if condition: ConditionExpression, else other: String) -> ConditionExpression {
            let results: [Bool] = [value, other].map { matchesLiteral($0, expectedPattern, ignoresCase: isMapKey) }
            return results[0] == results[1] ? .constant(results[0]) : results[0] ? condition : .not(condition)
        }
        switch name {
        case _ where scope.isPeerAddress(name): return .unknown(nginxTemplate)
        case "scheme": return either("https", if: .secure, else: "http")
        case "https": return either("on", if: .secure, else: "")
        case "server_port": return Int(pattern.text).map { .port($0) } ?? .unknown(nginxTemplate)
        case "ssl_client_verify":
            return either("SUCCESS", if: .condition(.header("x-forwarded-client-cert"), [.anything]), else: "NONE")
        // `$request_uri` includes the query string, but a path match does not. They agree only for a literal prefix, so
        // use a map for other tests.
        case "request_uri" where pattern.kind == .exact || !pattern.text.contains(compiledOnce(#/^\^[\w\/\-]*$/#)):
            return conditionUsingGeneratedMap(
                that: "$uri$is_args$args",
                matches: expectedPattern,
                in: scope,
                isMapKey: isMapKey
            )
        default: break
        }
        guard let subject = conditionSubject(forVariable: name), subject != .client || pattern.kind == .exact else {
            return conditionUsingGeneratedMap(
                that: nginxTemplate,
                matches: expectedPattern,
                in: scope,
                isMapKey: isMapKey
            )
        }
        if subject == .host, pattern.kind == .suffix, expectedPattern.hasPrefix(".") {
            return .condition(.host, [.exact(String(expectedPattern.dropFirst())), pattern])
        }
        // nginx treats a missing header, cookie or argument as empty, but a route regex never matches a missing value.
        // Use a map if the regex matches the empty string.
        if !isMapKey, pattern.kind == .regexSearch, name.contains(compiledOnce(#/^(http|cookie|arg)_/#)),
            pattern.matches("") == true
        {
            return conditionUsingGeneratedMap(that: nginxTemplate, matches: expectedPattern, in: scope, isMapKey: false)
        }
        let hasCase = ![.host, .client, .method, .serverName].contains(subject)
        if isMapKey, hasCase, pattern.text.contains(where: \.isLetter), pattern.kind == .exact {
            pattern.ignoresCase = true
        }
        return .condition(subject, [pattern])
    }

    /// Uses a generated map to test a value that routes cannot match directly.
    private static func conditionUsingGeneratedMap(
        that nginxTemplate: String,
        matches expectedPattern: String,
        in scope: NginxScope,
        isMapKey: Bool
    )
        -> ConditionExpression
    {
        guard let key = NginxVariableTranslator(scope: scope).translateVariables(in: nginxTemplate), key.contains("${")
        else {
            return .unknown(nginxTemplate)
        }
        let isRegex = expectedPattern.hasPrefix("~")
        let pattern =
            isRegex
            ? parseMatchPattern(expectedPattern, isHost: false)
            : StringMatchPattern(kind: .whole, text: RegexEscaper.escaped(expectedPattern))
        let ignoresCase = pattern.ignoresCase || isMapKey && !isRegex
        // Map regexes are unanchored, as in nginx.
        let expression = (ignoresCase ? "(?i)" : "") + (isRegex ? pattern.text : "^\(pattern.text)$")
        let name = scope.generatedMaps.registerMap(
            key: key,
            matching: expression,
            value: "1",
            preferredName: "is-\(nginxTemplate.filter { $0.isLetter || $0 == "_" })"
        )
        return .condition(.map(name), [.anything])
    }

    /// Returns a routing condition that is true if an nginx variable's value satisfies the predicate.
    ///
    /// Each possible value has a condition under which the variable takes it. The first value whose condition holds is
    /// tested.
    static func conditionOnVariable(
        possibleValues values: [NginxScope.ConditionalValue],
        _ predicate: (String) -> ConditionExpression
    )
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

    private static func matchesLiteral(_ text: String, _ expected: String, ignoresCase: Bool) -> Bool {
        guard expected.hasPrefix("~") else {
            return ignoresCase ? text.lowercased() == expected.lowercased() : text == expected
        }
        let regex = String(expected.drop { $0 == "~" || $0 == "*" })
        return StringMatchPattern(kind: .regexSearch, text: regex, ignoresCase: expected.hasPrefix("~*")).matches(text)
            == true
    }

    private static func parseMatchPattern(_ text: String, isHost: Bool) -> StringMatchPattern {
        if text.hasPrefix("~*") {
            return StringMatchPattern(kind: .regexSearch, text: String(text.dropFirst(2)), ignoresCase: true)
        }
        if text.hasPrefix("~") { return StringMatchPattern(kind: .regexSearch, text: String(text.dropFirst())) }
        let text = text.hasPrefix("\\") ? String(text.dropFirst()) : text
        if isHost, text.hasPrefix("*.") { return StringMatchPattern(kind: .suffix, text: String(text.dropFirst())) }
        if isHost, text.hasPrefix("."), text.count > 1 { return StringMatchPattern(kind: .suffix, text: text) }
        if isHost, text.hasSuffix(".*") { return StringMatchPattern(kind: .prefix, text: String(text.dropLast())) }
        return .exact(text)
    }
}
