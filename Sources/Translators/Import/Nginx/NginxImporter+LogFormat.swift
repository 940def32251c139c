import ApusConfiguration
import ConfigurationReader

// Imports `log_format`.

extension NginxImporter {
    /// The variables whose translation is particular to the access log.
    private static let logVariables: [String: String] = [
        "status": "status", "request": "request", "request_method": "method", "request_uri": "target",
        "time_local": "time_clf", "time_iso8601": "time", "request_time": "total_s",
        "body_bytes_sent": "body_bytes_out", "bytes_sent": "bytes_out", "request_length": "bytes_in",
        "upstream_addr": "backend", "upstream_response_time": "answered_s", "upstream_connect_time": "sent_s",
        "upstream_header_time": "answered_s", "ssl_protocol": "tls_version", "http_user_agent": "user_agent",
        "http_referer": "referer", "upstream_status": "status", "remote_user": "user",
        "upstream_cache_status": "cache", "server_name": "host", "content_type": "client_header:content-type",
        "content_length": "client_header:content-length",
    ]
    private static let logHeaderPrefixes: [(nginx: String, apus: String)] = [
        ("http_", "client_header:"), ("sent_http_", "response_header:"), ("upstream_http_", "backend_header:"),
    ]
    /// The variables that Apus measures or formats differently.
    private static let similarLogVariables: Set<String> = [
        "bytes_sent", "request_length", "upstream_status", "upstream_response_time", "upstream_connect_time",
        "upstream_header_time", "upstream_cache_status", "server_name", "time_iso8601", "proxy_add_x_forwarded_for",
    ]
    /// The variables that nginx changes in a rewrite or an internal redirect.
    private static let rewrittenLogVariables: Set<String> = ["uri", "document_uri", "args", "query_string", "is_args"]

    /// Returns `log.access.format` for the `log_format` of this name.
    func accessLogFormat(named name: String, in scope: NginxScope) -> Setting {
        diagnostics.addGeneral(ImportedLogFormat.generalDifference)
        guard name != "combined",
            let directive = scope.allDirectives("log_format").last(where: { $0.firstArgument == name })
        else { return "combined" }
        let escape: String = directive.arguments.first { $0.hasPrefix("escape=") } ?? "escape=default"
        let text: String = directive.arguments.dropFirst().filter { $0 != escape }.joined()
        var (format, rest): (ImportedLogFormat, Substring) = (ImportedLogFormat(), text[...])
        var unsupported: [String] = []
        let variables: [(name: String, range: Range<String.Index>)] = NginxBuiltinVariables.variables(in: text)
        for (name, range) in variables {
            let template: String? =
                Self.logVariable(named: name).map { "${\($0)}" }
                ?? NginxVariableTranslator(scope: scope).translateVariables(in: String(text[range]))
            if template == nil { unsupported.append("$" + name) }
            format.append(literal: rest[..<range.lowerBound])
            // nginx writes `-` only with its default escaping, and a map always has a value.
            let mayBeEmpty: Bool = escape != "escape=default" || template?.hasPrefix("${map:") == true
            format.append(template: template, mayBeEmpty: mayBeEmpty)
            rest = rest[range.upperBound...]
        }
        format.append(literal: rest)
        let names: [String] = variables.map(\.name)
        // nginx requests an error page with GET.
        let rewritten: Set<String> = Self.rewrittenLogVariables.union(
            scope.occurrences("error_page").isEmpty ? [] : ["request_method"]
        )
        let differences: [(String, [String])] = [
            (escape == "escape=default" ? "-" : "no value", unsupported),
            ("a similar value", names.filter(Self.similarLogVariables.contains)),
            (
                "the value before any rewrite or fallback",
                names.filter { rewritten.contains($0) || $0.hasPrefix("arg_") }
            ),
        ]
        for (value, names) in differences where !names.isEmpty {
            reportBehaviorDifference(directive, "Apus logs \(value) for \(names.joined(separator: ", "))")
        }
        if names.contains("content_length") {
            diagnostics.addGeneral("A chunked upload is logged without its length.")
        }
        let isEscapedAlike: Bool =
            escape == "escape=json"
            ? !format.contexts.contains(.plain) : escape == "escape=default" && format.contexts.isSubset(of: [.plain])
        if !isEscapedAlike {
            reportBehaviorDifference(
                directive,
                #"Apus escapes values as JSON in a JSON object, and elsewhere as in \x22"#
            )
        }
        return format.text == Configuration.Log.AccessFormat.combinedText ? "combined" : .text(format.text)
    }

    private static func logVariable(named name: String) -> String? {
        logVariables[name]
            ?? logHeaderPrefixes.first { name.hasPrefix($0.nginx) }.map {
                $0.apus + name.dropFirst($0.nginx.count).lowercased().replacing("_", with: "-")
            }
    }
}
