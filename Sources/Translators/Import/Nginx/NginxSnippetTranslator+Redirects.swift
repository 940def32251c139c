import Base
package import ConfigurationReader

// Translates the redirects of a snippet.

extension NginxSnippetTranslator {
    /// A `rewrite` that redirects, or a redirect of plain HTTP to HTTPS.
    package struct Redirect: Sendable, Equatable {
        /// The regex that the whole path must match; nil for every path.
        package var pathRegex: String?
        /// The route's `redirect` or `respond`.
        package var action: Settings

        /// Whether the redirect only moves plain HTTP requests to the same URL with HTTPS.
        package var upgradesToHTTPS: Bool {
            pathRegex == nil && action["redirect.scheme"] == "https"
                && action["redirect"]?.settings.entries.allSatisfy { ["scheme", "status"].contains($0.key) } == true
        }

        /// Whether Apus accepts the redirect, since an invalid route would disable all others of the Ingress.
        fileprivate var isValidRoute: Bool {
            var route: Settings = action
            route["match.path_regex"] = pathRegex.map(Setting.text)
            let tree: Setting = ["listeners": ["web": ["routes": [.mapping(route)]]]]
            return ConfigurationFragment(origin: "snippet", createdAtUnixSeconds: 0, settings: tree.settings)
                .errors(onListeners: ["web"]) { _ in nil }.isEmpty
        }
    }

    /// The conditions that hold exactly for requests without TLS.
    private static let plainHTTPConditions: Set<[String]> = [
        ["$scheme", "=", "http"], ["$scheme", "!=", "https"], ["$https", "=", ""], ["$https", "="],
        ["$https", "!=", "on"],
    ]

    /// Translates `if ($scheme = http) { ... }` if its only directive redirects to the same URL with HTTPS.
    fileprivate static func httpsRedirect(_ directive: NginxDirective) -> Redirect? {
        let condition: [String] = NginxConditionTranslator.conditionTokens(of: directive) ?? []
        guard plainHTTPConditions.contains(condition.compactMap(replacingIngressNginxVariables)),
            directive.block?.count == 1, let inner = directive.block?.first
        else { return nil }
        var redirect: Redirect? = rewriteRedirect(inner)
        if inner.name == "return", let target = inner.arguments.last, inner.arguments.count <= 2,
            let status = inner.arguments.count == 1 ? 302 : Int(inner.firstArgument)
        {
            redirect = redirectAction(to: withRequestHost(target), status: status, hasCaptureGroups: false).map {
                Redirect(action: $0)
            }
        }
        return redirect?.upgradesToHTTPS == true ? redirect : nil
    }

    /// Translates a `rewrite` that redirects.
    fileprivate static func rewriteRedirect(_ directive: NginxDirective) -> Redirect? {
        let words: [String] = directive.arguments
        guard directive.name == "rewrite", (2...3).contains(words.count),
            let written = replacingIngressNginxVariables(in: withRequestHost(words[1]))
        else { return nil }
        let flag: String = words.dropFirst(2).first ?? ""
        guard ["redirect", "permanent"].contains(flag) || written.contains(compiledOnce(#/^(https?|\$scheme):\/\//#))
        else {
            return nil
        }
        let rewrite: SimplifiedPathRewrite = SimplifiedPathRewrite(words[0], written)
        // A capture right after the host is the path. As a separate path, it keeps the query without needing a map.
        let target: String = rewrite.targetPath.replacing(compiledOnce(#/(:\/\/[^\/?]*[^\/?.:\-])(\$\d\??)$/#)) {
            "\($0.output.1)/\($0.output.2)"
        }
        var translator: NginxVariableTranslator = NginxVariableTranslator(scope: NginxScope(enclosingBlocks: []))
        translator.assumesRegexCapturesExist = true
        guard
            let action = translator.redirect(to: target, status: flag == "permanent" ? 301 : 302, keepsQuery: true)?
                .actionSettings,
            !Setting.mapping(action).allStrings.contains(where: { $0.contains("${map:") })
        else { return nil }
        let needsRegex: Bool = rewrite.condition != .constant(true) || target.contains(compiledOnce(#/\$\{?\d/#))
        return Redirect(pathRegex: needsRegex ? rewrite.pathRegex : nil, action: action)
    }

    /// Replaces `$server_name`, since ingress-nginx has one `server` for each host.
    private static func withRequestHost(_ target: String) -> String {
        target.replacing("$server_name", with: "$host").replacing("${server_name}", with: "${host}")
    }
}

extension NginxSnippetTranslator.TranslatedSnippet {
    /// Adds a directive that redirects, and returns whether it did.
    mutating func applyIfRedirect(_ directive: NginxDirective) -> Bool {
        // After a skipped directive of these kinds, nginx may test another path, or none.
        guard Set(unsupportedDirectives).isDisjoint(with: ["rewrite", "if", "break"]),
            let redirect =
                directive.name == "if"
                ? NginxSnippetTranslator.httpsRedirect(directive) : NginxSnippetTranslator.rewriteRedirect(directive),
            redirect.isValidRoute
        else { return false }
        redirects.append(redirect)
        return true
    }
}
