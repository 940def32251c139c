// Classifies the `if` blocks that nginx runs after an internal redirect, which Apus does not.

extension NginxDirective {
    /// Whether this is an `if` block that rejects, redirects or rewrites requests.
    var divertsRequestsConditionally: Bool {
        name == "if"
            && descendants.contains { $0.name == "rewrite" || $0.name == "return" && !$0.firstArgument.hasPrefix("2") }
    }

    /// Whether this is an `if` block that may keep content from unauthorized clients.
    ///
    /// File tests, rules that enforce canonical URLs, and filters on the method or user agent do not.
    var isAccessCondition: Bool {
        guard divertsRequestsConditionally else { return false }
        switch conditionSubject {
        case "$request_method", "$http_user_agent", "!-e", "!-f", "!-d", "-d": return false
        case "-e", "-f": return deniesExistingFiles
        case "$request_uri", "$scheme", "$https", "$http_x_forwarded_proto", "$host", "$http_host":
            return !descendants.contains {
                $0.isRedirect || conditionSubject == "$request_uri" && $0.text == "return 404"
            }
        default: return true
        }
    }

    /// Whether this is an `if` block that responds with a client error if the requested file exists.
    var deniesExistingFiles: Bool {
        ["-e", "-f"].contains(conditionSubject)
            && NginxImporter.variablesForRequestedFilePath.contains(
                NginxConditionTranslator.conditionTokens(of: self)?.last ?? ""
            )
            && descendants.contains(where: \.returnsClientError)
    }

    /// Whether the block denies or limits requests, or hides headers.
    var hasProtection: Bool {
        let names: Set<String> = [
            "deny", "internal", "auth_basic", "auth_request", "auth_jwt", "limit_req", "limit_conn",
            "proxy_hide_header",
        ]
        return descendants.contains { $0.returnsClientError || names.contains($0.name) && $0.firstArgument != "off" }
    }

    var returnsClientError: Bool { name == "return" && firstArgument.hasPrefix("4") }

    /// Whether an `if` tests the path, which an internal redirect changes.
    var testsCurrentPath: Bool { ["$uri", "$document_uri", "$request_filename"].contains(conditionSubject) }

    /// The variable or file test that the condition of an `if` starts with.
    private var conditionSubject: String { NginxConditionTranslator.conditionTokens(of: self)?.first ?? "" }
}

extension NginxScope {
    /// The `if` blocks that may divert an internal redirect to `path` and that requests in this scope have not yet passed.
    func conditionsSkippedByRedirect(to path: String) -> [NginxDirective] {
        guard let target = location(for: path) else { return [] }
        let conditions: [NginxDirective] = (target.directive.block ?? []).filter(\.divertsRequestsConditionally)
        // `rewrite … break` skips the remaining conditions of the current location.
        guard currentPath.selectsLocation else { return conditions }
        if isDirectlyInside(target) { return [] }
        let passed: [String] = (enclosingBlocks.last ?? []).filter {
            $0.divertsRequestsConditionally && !$0.testsCurrentPath
        }.map(\.text)
        // A `set` can give the same condition another result.
        return target.directive.descendants.contains { $0.name == "set" }
            ? conditions : conditions.filter { !passed.contains($0.text) }
    }
}
