import Base
package import ConfigurationReader

/// Translates standalone nginx snippets, such as those in Ingress annotations.
///
/// They are untrusted, so they may reference only nginx variables, never Apus maps or variables.
package enum NginxSnippetTranslator {
    /// The nginx block into which a snippet is inserted.
    package enum Context: Sendable {
        case location
        /// A `server` block, whose `proxy_set_header` directives ingress-nginx overrides in every location.
        case server
        /// Any other block, such as `http`.
        case other
    }

    /// A snippet's header changes, redirects and unsupported directives.
    package struct TranslatedSnippet: Sendable, Equatable {
        /// The snippet's header changes, as the settings under a route's `response_headers`.
        package var responseHeaders = Settings()
        /// The request header changes, as the settings under a route's `request_headers`.
        package var requestHeaders: Settings = Settings()
        /// The redirects, in the order in which nginx tests them.
        package var redirects: [Redirect] = []
        /// The names of the directives that were not translated.
        package var unsupportedDirectives: [String] = []
        /// Whether ignoring an unsupported directive is unsafe, because it may deny clients or strip request data such as headers.
        package var restrictsAccess = false
        /// Whether an unsupported directive removes a response header or adds cookie flags.
        package var losesProtection: Bool = false

        package static let empty: Self = Self()
    }

    /// The maximum bytes and blocks in a snippet, which bound the work for malicious input.
    private static let snippetLimits = (bytes: 16_384, blocks: 64)
    /// Name prefixes of directives that affect access control.
    private static let accessControlDirectivePrefixes = [
        "allow", "deny", "auth_", "satisfy", "return", "internal", "limit_", "valid_referers", "ssl_verify",
        "ssl_client", "modsecurity", "secure_link", "include", "proxy_set_header", "grpc_set_header", "proxy_pass",
        "more_clear_input", "more_set_input", "location",
    ]

    /// The headers that Apus sends to both backends and auth services, with the equivalent nginx values.
    private static let nginxValuesByForwardedHeader = [
        "x-forwarded-host": ["$http_host", "$host"], "x-forwarded-proto": ["$scheme"],
        "x-forwarded-port": ["$server_port"],
        "x-forwarded-for": ["$remote_addr", "$proxy_add_x_forwarded_for"], "x-real-ip": ["$remote_addr"],
    ]
    /// The headers that are sent only to the backends of an Ingress, with the equivalent nginx values.
    private static let nginxValuesByBackendHeader = [
        "upgrade": ["$http_upgrade", "websocket"],
        "connection": ["upgrade", "$connection_upgrade", "$http_connection", ""],
        "host": ["$http_host", "$host"], "x-scheme": ["$scheme"], "x-forwarded-scheme": ["$scheme"],
        "x-request-id": ["$request_id"], "proxy": [""],
    ]
    /// The headers that are sent only to auth services, with the equivalent nginx values.
    private static let nginxValuesByAuthHeader = [
        "x-forwarded-method": ["$request_method"], "x-original-method": ["$request_method"],
        "x-forwarded-uri": ["$request_uri"], "x-original-url": ["$scheme://$http_host$request_uri"],
        "content-length": [""],
    ]

    /// Converts nginx variables to Apus variables.
    ///
    /// Returns nil if one is unsupported.
    ///
    /// `hasCaptureGroups`: Whether `$1` refers to a capture group of the path regex.
    package static func translateVariables(in text: String, hasCaptureGroups: Bool = false) -> String? {
        var translator = NginxVariableTranslator(scope: NginxScope(enclosingBlocks: []))
        translator.assumesRegexCapturesExist = hasCaptureGroups
        return replacingIngressNginxVariables(in: text).flatMap { translator.translateVariables(in: $0) }.flatMap {
            $0.contains("${map:") ? nil : $0
        }
    }

    /// Converts a string with nginx variables to a hash key.
    package static func hashKeyTemplate(_ text: String) -> String? {
        replacingIngressNginxVariables(in: text).flatMap(
            NginxVariableTranslator(scope: NginxScope(enclosingBlocks: [])).hashKeyTemplate
        )
        .flatMap {
            $0.contains("${map:") ? nil : $0
        }
    }

    /// The route action for `return STATUS TARGET`, or nil if a variable is unsupported.
    package static func redirectAction(to target: String, status: Int, hasCaptureGroups: Bool) -> Settings? {
        var translator = NginxVariableTranslator(scope: NginxScope(enclosingBlocks: []))
        translator.assumesRegexCapturesExist = hasCaptureGroups
        return replacingIngressNginxVariables(in: target).flatMap {
            translator.redirect(to: $0, status: status, keepsQuery: false)
        }?
        .actionSettings
    }

    /// Parses a size such as `8m` into bytes.
    package static func parseSize(_ text: String) -> Int? { UnitConverter.parseSize(text) }

    /// Translates a snippet.
    ///
    /// Returns nil if it is invalid or too large.
    package static func translateSnippet(_ text: String, in context: Context) -> TranslatedSnippet? {
        guard let directives = parse(text) else { return nil }
        var snippet = TranslatedSnippet()
        for directive in directives {
            if context == .location, snippet.applyIfRequestHeaderDirective(directive) { continue }
            if context != .other, snippet.applyIfRedirect(directive) { continue }
            if repeatsApusDefault(directive) || snippet.applyIfResponseHeaderDirective(directive) { continue }
            if !snippet.unsupportedDirectives.contains(directive.name) {
                snippet.unsupportedDirectives.append(directive.name)
            }
            for inner in [directive] + directive.descendants
            where ["more_clear_headers", "proxy_hide_header"].contains(inner.name)
                || CookieFlags.areAdded(by: inner.text)
            {
                snippet.losesProtection = true
            }
            for inner in [directive] + directive.descendants
            where accessControlDirectivePrefixes.contains(where: inner.name.hasPrefix) || inner.name.contains("_by_lua")
            {
                snippet.restrictsAccess = true
            }
        }
        return snippet
    }

    /// Whether an nginx snippet for auth subrequests only repeats what Apus already does.
    package static func isRedundantAuthSnippet(_ text: String) -> Bool {
        parse(text)?.allSatisfy {
            $0.name == "auth_request_set" || repeatsApusDefault($0, headersSentByApus: nginxValuesByAuthHeader)
        }
            ?? false
    }

    private static func parse(_ text: String) -> [NginxDirective]? {
        guard text.utf8.count <= snippetLimits.bytes,
            text.utf8.count(where: { $0 == UInt8(ascii: "{") }) <= snippetLimits.blocks
        else { return nil }
        return try? NginxParser.parseDirectives(of: text, file: "")
    }

    /// Whether an nginx directive only repeats what Apus does by default.
    ///
    /// `headersSentByApus` lists the headers that Apus sends besides the forwarding headers.
    fileprivate static func repeatsApusDefault(
        _ directive: NginxDirective,
        headersSentByApus: [String: [String]] = nginxValuesByBackendHeader
    ) -> Bool {
        if directive.name == "proxy_http_version" { return directive.arguments == ["1.1"] }
        guard directive.name == "proxy_set_header", directive.arguments.count == 2,
            let value = replacingIngressNginxVariables(in: directive.arguments[1].lowercased())
        else { return false }
        let name = directive.firstArgument.lowercased()
        return (nginxValuesByForwardedHeader[name] ?? headersSentByApus[name] ?? []).contains(value)
    }

    /// Replaces ingress-nginx variables with standard nginx ones.
    ///
    /// Returns nil if the string contains an Apus variable.
    static func replacingIngressNginxVariables(in text: String) -> String? {
        guard text.utf8.count <= snippetLimits.bytes else { return nil }
        guard text.contains("$") else { return text }
        guard !text.replacing(compiledOnce(#/\$\{\w+\}/#), with: " ").contains("${") else { return nil }
        let names = [
            "best_http_host": "http_host", "req_id": "request_id", "pass_access_scheme": "scheme",
            "the_real_ip": "remote_addr", "pass_port": "server_port",
        ]
        return text.replacing(compiledOnce(#/\$(\w+)/#)) { match in "$\(names[String(match.1)] ?? String(match.1))" }
    }
}

extension NginxSnippetTranslator.TranslatedSnippet {
    /// Applies a `proxy_set_header` that changes what Apus sends, and returns whether it did.
    fileprivate mutating func applyIfRequestHeaderDirective(_ directive: NginxDirective) -> Bool {
        guard directive.name == "proxy_set_header", directive.arguments.count == 2 else { return false }
        let name: String = directive.firstArgument.lowercased()
        // Behind a trusted proxy, Apus would pass on the visitor's list of addresses.
        let replacesAddresses: Bool = name == "x-forwarded-for" && !directive.arguments[1].contains("proxy_add")
        guard replacesAddresses || !NginxSnippetTranslator.repeatsApusDefault(directive), name != "host",
            !NginxImporter.hopByHopHeaders.contains(name),
            let value = NginxSnippetTranslator.translateVariables(in: directive.arguments[1])
        else { return false }
        requestHeaders.append([.text(value.isEmpty ? name : value)], to: value.isEmpty ? ["remove"] : ["set", name])
        return true
    }

    /// Applies a directive that sets or removes response headers.
    ///
    /// Returns false for any other.
    fileprivate mutating func applyIfResponseHeaderDirective(_ directive: NginxDirective) -> Bool {
        let arguments = directive.arguments
        // Reject options that start with `-`, because they restrict the directive to certain statuses or content types.
        guard !arguments.isEmpty, !directive.firstArgument.hasPrefix("-") else { return false }
        switch directive.name {
        case "add_header" where arguments.count >= 2:
            guard let value = NginxSnippetTranslator.translateVariables(in: arguments[1].trimmed) else { return false }
            if !value.isEmpty { responseHeaders.append([.text(value)], to: ["add", arguments[0].lowercased()]) }
        case "more_set_headers":
            for line in arguments {
                let name = line.prefix { $0 != ":" }
                guard
                    let value = NginxSnippetTranslator.translateVariables(
                        in: String(line.dropFirst(name.count + 1)).trimmed
                    )
                else {
                    return false
                }
                if value.isEmpty {
                    responseHeaders.append([.text(name.lowercased())], to: ["remove"])
                } else {
                    responseHeaders[["set", name.lowercased()]] = .text(value)
                }
            }
        case "more_clear_headers", "proxy_hide_header":
            guard !arguments.contains(where: { $0.contains("*") }) else { return false }
            responseHeaders.append(arguments.map { .text($0.lowercased()) }, to: ["remove"])
        default:
            return false
        }
        return true
    }
}
