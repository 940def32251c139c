import Base
import ConfigurationReader

/// Translates the condition of an nginx `if`.
enum NginxConditionTranslator {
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
    static func translateIfCondition(_ directive: NginxDirective, in scope: NginxScope) -> ConditionExpression {
        let words = conditionTokens(of: directive) ?? []
        switch words.count {
        case 1:
            return .not(
                condition(onPossibleValuesOf: words[0], in: scope) {
                    equalityCondition($0, isOneOf: ["", "0"], in: scope)
                }
            )
        case 2 where words[0].hasPrefix("$"): return comparisonCondition(words[0], words[1], "", in: scope)
        case 3: return comparisonCondition(words[0], words[1], words[2], in: scope)
        default: return .unknown(directive.text)
        }
    }

    /// The capture groups that the condition defines, or nil if it has none.
    static func captureGroups(of directive: NginxDirective, in scope: NginxScope) -> (
        groups: NginxScope.CaptureGroups, key: String
    )? {
        guard let words = conditionTokens(of: directive), words.count == 3, ["~", "~*"].contains(words[1]),
            words[2].contains("("),
            let key = NginxVariableTranslator(scope: scope).translateVariables(in: words[0])
        else { return nil }
        let pattern = StringMatchPattern(kind: .regexSearch, text: words[2], ignoresCase: words[1] == "~*")
        if key == "${path}" { return (.path(pattern.regex), key) }
        return (.text(key, (pattern.ignoresCase ? "(?i)" : "") + words[2]), key)
    }

    private static func comparisonCondition(
        _ source: String,
        _ comparisonOperator: String,
        _ expected: String,
        in scope: NginxScope
    )
        -> ConditionExpression
    {
        guard let expected = scope.uniqueExpansion(expected), comparisonOperator.count <= 3 else {
            return .unknown(source)
        }
        if comparisonOperator.hasPrefix("!") {
            return .not(comparisonCondition(source, String(comparisonOperator.dropFirst()), expected, in: scope))
        }
        if comparisonOperator == "=", expected.contains(compiledOnce(#/\$\{?[a-z]/#)) {
            // The right-hand side of `=` must expand to a constant at import time, as `$server_name` does, because a
            // route cannot compare two variables.
            guard let constant = NginxVariableTranslator(scope: scope).translateVariables(in: expected),
                !constant.contains("$")
            else {
                return .unknown(source)
            }
            return comparisonCondition(source, comparisonOperator, constant, in: scope)
        }
        return condition(onPossibleValuesOf: source, in: scope) { text in
            switch comparisonOperator {
            case "=" where expected.isEmpty: equalityCondition(text, isOneOf: [""], in: scope)
            case "=": equalityCondition(text, isOneOf: [expected], in: scope)
            case "~", "~*": equalityCondition(text, isOneOf: [comparisonOperator + expected], in: scope)
            default: .unknown(source)
            }
        }
    }

    /// Applies a predicate to each value that a string with variables can expand to.
    private static func condition(
        onPossibleValuesOf source: String,
        in scope: NginxScope,
        _ predicate: (String) -> ConditionExpression
    ) -> ConditionExpression {
        let values = scope.possibleExpansions(of: source)
        return values.count == 1
            ? predicate(values[0].text) : NginxBuiltinVariables.conditionOnVariable(possibleValues: values, predicate)
    }

    /// A condition that a string, which may contain variables, equals one of the values.
    private static func equalityCondition(_ text: String, isOneOf expected: [String], in scope: NginxScope)
        -> ConditionExpression
    {
        let isTruthTest = expected.count > 1
        return .any(
            expected.map { expected in
                // In nginx a missing value is equal to an empty one.
                guard text.hasPrefix("$"), expected.isEmpty, scope.mapName(of: String(text.dropFirst())) == nil,
                    let subject = NginxBuiltinVariables.conditionSubject(forVariable: String(text.dropFirst()))
                else {
                    let isNever =
                        isTruthTest && text.hasPrefix("$") && expected == "0"
                        && scope.mapName(of: String(text.dropFirst())) == nil
                    return isNever
                        ? .constant(false) : NginxBuiltinVariables.condition(that: text, matches: expected, in: scope)
                }
                return .not(.condition(subject, [.anything]))
            }
        )
    }
}
