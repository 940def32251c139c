import Base
import ConfigurationReader

/// Translates the variables in nginx's cache keys and bypass conditions.
struct NginxCacheVariables {
    let scope: NginxScope

    /// How Apus's cache key accounts for one part of nginx's key.
    private enum KeyPart {
        /// Apus's own key already distinguishes the part.
        case covered
        case template(String)
        case untranslatable
    }

    /// The variables that Apus's own cache key already distinguishes.
    private static let keyedVariables: Set<String> = [
        "scheme", "https", "host", "http_host", "server_name", "server_port", "proxy_host", "proxy_port",
        "request_method", "request_uri", "uri", "document_uri", "is_args", "args", "query_string",
    ]
    /// The template variables that Apus omits from its cache key.
    private static let unkeyedTemplates: [String] = ["${client_ip}", "${client_port}", "${request_id}", "${time:unix}"]

    /// A finder that knows the file's maps and those generated so far.
    var forwardingHeaders: ForwardingHeaderFinder {
        let written: [(String, Settings)] = scope.mapsByVariable.map {
            (NginxMapTranslator.mapName(of: $0.key), $0.value)
        }
        return ForwardingHeaderFinder(mapsByName: scope.generatedMaps.mapsByName.merging(written) { $1 })
    }

    /// The condition that an argument of `proxy_cache_bypass` is neither empty nor `0`.
    func isSet(_ text: String, at position: FilePosition) -> ConditionExpression {
        condition(on: text) { value in
            let variables: [(name: String, range: Range<String.Index>)] = NginxBuiltinVariables.variables(in: value)
            if variables.isEmpty { return .constant(!["", "0"].contains(value)) }
            guard variables.map({ value[$0.range] }).joined() == value else { return .constant(true) }
            return .any(
                variables.map { name, _ in
                    let words: [String] = variables.count == 1 ? ["($\(name))"] : ["($\(name)", "!=", ")"]
                    let test: NginxDirective = NginxDirective(name: "if", arguments: words, position: position)
                    return NginxConditionTranslator.translateIfCondition(test, in: scope)
                }
            )
        }
    }

    /// The condition that the value of a string satisfies a predicate.
    func condition(on text: String, _ predicate: (String) -> ConditionExpression) -> ConditionExpression {
        guard !hasUncertainVariable(text) else { return .unknown(text) }
        let values: [NginxScope.ConditionalValue] = scope.possibleExpansions(of: text)
        return NginxBuiltinVariables.conditionOnVariable(possibleValues: values, predicate).replacingTests { test, _ in
            switch test.subject {
            // Routes and maps see the URI from before the rewrite.
            case .path where scope.currentPath.isRewritten, .query where scope.currentPath.isRewritten,
                .map where scope.currentPath.isRewritten:
                return .unknown(text)
            case .header, .cookie, .query:
                let subject: RequestCondition.Subject = mapName(reading: test.subject).map { .map($0) } ?? test.subject
                // In nginx, a missing value equals an empty one.
                let matchesMissing: Bool = test.patterns.contains { $0 != .anything && $0.matches("") == true }
                return .any(
                    [.condition(subject, test.patterns)]
                        + (matchesMissing ? [.not(.condition(subject, [.anything]))] : [])
                )
            default: return nil
            }
        }
    }

    /// Templates for the parts of a `proxy_cache_key` that Apus's key lacks, or nil if one has no equivalent.
    func templates(forKey key: String) -> [String]? {
        guard !hasUncertainVariable(key) else { return nil }
        var parts: [KeyPart] = []
        for value in scope.possibleExpansions(of: key, keepsMapVariables: true) {
            guard !value.when.hasUnknownCondition else { return nil }
            _ = value.when.replacingTests { test, _ in
                parts.append(keyPart(forResultOf: test))
                return nil
            }
            parts += NginxBuiltinVariables.variables(in: value.text).map { keyPart(forVariable: $0.name) }
        }
        var distinct: [String] = []
        for part in parts {
            if case .covered = part { continue }
            guard case .template(let template) = part, !Self.unkeyedTemplates.contains(template) else { return nil }
            if !distinct.contains(template) { distinct.append(template) }
        }
        return distinct
    }

    private func keyPart(forVariable name: String) -> KeyPart {
        if Self.keyedVariables.contains(name) || name.hasPrefix("arg_") { return .covered }
        if let map = NginxBuiltinVariables.conditionSubject(forVariable: name).flatMap(mapName),
            scope.mapName(of: name) == nil
        {
            return .template("${map:\(map)}")
        }
        guard let template = NginxVariableTranslator(scope: scope).translateVariables(in: "$\(name)") else {
            return .untranslatable
        }
        // A variable that is always empty adds nothing to the key.
        return template.isEmpty ? .covered : .template(template)
    }

    private func keyPart(forResultOf test: RequestCondition) -> KeyPart {
        let key: String?
        switch test.subject {
        case .host, .path, .query, .method: return .covered
        case .client, .serverName, .clientHello, .fileExists, .poolDown: return .untranslatable
        case .header(let name): key = "${header:\(name)}"
        case .cookie: key = mapName(reading: test.subject).map { "${map:\($0)}" }
        case .map(let name): key = "${map:\(name)}"
        }
        guard let key else { return .untranslatable }
        return .template("${map:\(scope.generatedMaps.registerTest(test, on: key, preferredName: "cache-variant"))}")
    }

    /// A map that reads a cookie or query parameter as nginx does, ignoring the case of its name.
    private func mapName(reading subject: RequestCondition.Subject) -> String? {
        let (key, regex, mapName): (String, String, String)
        switch subject {
        case .cookie(let name):
            (key, regex, mapName) = ("${header:cookie}", "(?i)(?:^|[;,] *)\(name) *= *([^;]*)", "cookie-\(name)")
        case .query(let name): (key, regex, mapName) = ("${query}", "(?i)(?:^|&)\(name)=([^&]*)", "arg-\(name)")
        default: return nil
        }
        return scope.generatedMaps.registerMap(key: key, matching: regex, value: "${1}", preferredName: mapName)
    }

    /// Whether a string has a user-defined variable whose final value the scope may not know.
    private func hasUncertainVariable(_ text: String) -> Bool {
        let names: [String] = NginxBuiltinVariables.variables(in: text).map(\.name)
        func isAssigned(by directive: String) -> Bool {
            scope.occurrences(directive).contains { names.contains(String($0.firstArgument.dropFirst())) }
        }
        if isAssigned(by: "auth_request_set") { return true }
        guard names.contains(where: { scope.possibleValuesByVariable[$0] != nil }) else { return false }
        if scope.directiveNames.contains(where: {
            $0.contains("_by_lua") || $0.hasPrefix("js_") || $0 == "auth_request_set"
        }) {
            return true
        }
        // The scope of a rewrite's target lacks the assignments before the rewrite.
        if scope.currentPath.isRewritten, scope.currentPath.selectsLocation, isAssigned(by: "set") { return true }
        // The scope of an `if` block lacks the assignments after it, and a `break` inside one skips them.
        let later: ArraySlice<NginxDirective> = (scope.enclosingLocations.last?.block ?? []).drop { directive in
            directive.name != "if"
                || directive.block != scope.enclosingBlocks.last
                    && !directive.descendants.contains { $0.name == "break" }
        }.dropFirst()
        return (Array(later) + later.flatMap(\.descendants)).contains { $0.name == "set" }
    }
}
