import ApusConfiguration

/// Translates the condition of an nginx `if`.
enum NginxCondition {
    /// The tokens of an `if` condition, or nil if the condition is not in parentheses.
    static func conditionTokens(of directive: NginxDirective) -> [String]? {
        var words = directive.arguments
        guard let first = words.first, first.hasPrefix("("), let last = words.last, last.hasSuffix(")") else {
            return nil
        }
        words[0] = String(first.dropFirst())
        words[words.count - 1] = String(words[words.count - 1].dropLast())
        words.removeAll(where: \.isEmpty)
        return words
    }

    /// Translates the condition of an nginx `if` directive into a ``ConditionExpression``.
    static func expression(_ directive: NginxDirective, in scope: NginxScope) -> ConditionExpression {
        let words = conditionTokens(of: directive) ?? []
        switch words.count {
        case 1:
            return .not(
                forPossibleValues(words[0], in: scope) { equalityCondition($0, isOneOf: ["", "0"], in: scope) }
            )
        case 2 where words[0].hasPrefix("$"): return comparison(words[0], words[1], "", in: scope)
        case 3: return comparison(words[0], words[1], words[2], in: scope)
        default: return .unknown(directive.text)
        }
    }

    /// The capture groups that the condition defines, or nil if it has none.
    static func captureGroups(of directive: NginxDirective, in scope: NginxScope) -> (
        groups: NginxScope.CaptureGroups, key: String
    )? {
        guard let words = conditionTokens(of: directive), words.count == 3, ["~", "~*"].contains(words[1]),
            words[2].contains("("),
            let key = NginxTemplate(scope: scope).template(words[0])
        else { return nil }
        let pattern = Pattern(kind: .regexSearch, text: words[2], ignoresCase: words[1] == "~*")
        if key == "${path}" { return (.path(pattern.regex), key) }
        return (.text(key, (pattern.ignoresCase ? "(?i)" : "") + words[2]), key)
    }

    private static func comparison(_ source: String, _ sign: String, _ wanted: String, in scope: NginxScope)
        -> ConditionExpression
    {
        guard let wanted = scope.singleValue(wanted), sign.count <= 3 else { return .unknown(source) }
        if sign.hasPrefix("!") { return .not(comparison(source, String(sign.dropFirst()), wanted, in: scope)) }
        return forPossibleValues(source, in: scope) { text in
            switch sign {
            case "=" where wanted.isEmpty: equalityCondition(text, isOneOf: [""], in: scope)
            case "=": equalityCondition(text, isOneOf: [wanted], in: scope)
            case "~", "~*": equalityCondition(text, isOneOf: [sign + wanted], in: scope)
            default: .unknown(source)
            }
        }
    }

    /// Applies a predicate to each value that a string with variables can expand to.
    private static func forPossibleValues(
        _ source: String,
        in scope: NginxScope,
        _ predicate: (String) -> ConditionExpression
    ) -> ConditionExpression {
        let values = scope.possibleValues(source)
        return values.count == 1 ? predicate(values[0].text) : NginxVariable.firstMatchCondition(values, predicate)
    }

    /// A condition that a string, which may contain variables, equals one of the values.
    private static func equalityCondition(_ text: String, isOneOf wanted: [String], in scope: NginxScope)
        -> ConditionExpression
    {
        return .any(
            wanted.map { wanted in
                // In nginx a missing value is equal to an empty one.
                guard text.hasPrefix("$"), wanted.isEmpty, let subject = NginxVariable.subject(String(text.dropFirst()))
                else {
                    let isNever =
                        text.hasPrefix("$") && wanted == "0" && scope.mapName(of: String(text.dropFirst())) == nil
                    return isNever ? .constant(false) : NginxVariable.condition(text, wanted, in: scope)
                }
                return .not(.condition(subject, [.anything]))
            }
        )
    }
}
