import Base
import ConfigurationReader

/// Translates the `fastcgi_param` directives of a location, and reports the variables that scripts get differently.
struct NginxFastCGIVariables {
    /// The variables that Apus sets itself, with the values that mean the same in nginx.
    private static let standardValues: [String: [String]] = [
        "QUERY_STRING": ["$query_string", "$args"], "REQUEST_METHOD": ["$request_method"],
        "CONTENT_TYPE": ["$content_type"], "CONTENT_LENGTH": ["$content_length"],
        "SCRIPT_NAME": ["$fastcgi_script_name"], "REQUEST_URI": ["$request_uri"],
        "DOCUMENT_URI": ["$document_uri", "$uri"], "SERVER_PROTOCOL": ["$server_protocol"],
        "REQUEST_SCHEME": ["$scheme"], "HTTPS": ["$https"], "GATEWAY_INTERFACE": ["CGI/1.1"],
        "SERVER_SOFTWARE": ["nginx/$nginx_version"], "REMOTE_ADDR": ["$remote_addr"], "REMOTE_PORT": ["$remote_port"],
        "REMOTE_USER": ["$remote_user"], "SERVER_ADDR": ["$server_addr"], "SERVER_PORT": ["$server_port"],
        "SERVER_NAME": ["$server_name", "$host"], "REDIRECT_STATUS": ["200"], "PATH_INFO": ["$fastcgi_path_info"],
        "HTTP_PROXY": [""], "HTTP_HOST": ["$host", "$http_host"], "HTTP_AUTHORIZATION": ["$http_authorization"],
    ]
    private static let generalDifferences: String =
        "Scripts get the variables of fastcgi.conf, with the requested host as SERVER_NAME, the port of the Host header "
        + "in SERVER_PORT and HTTP_HOST, HTTP/1.1 as SERVER_PROTOCOL, no version in SERVER_SOFTWARE, and a REMOTE_USER "
        + "only if Apus has authenticated one. PATH_INFO is always decoded, never empty, and part of DOCUMENT_URI; "
        + "there is no PATH_TRANSLATED. A protection of /a.php also covers /a.php/x, and one of /x covers /index.php/x. "
        + "If an HTTP/1 client leaves early, the log may have the script's status instead of 499. "
        + "OPTIONS for a directory runs its index script instead of getting 405."

    private let scope: NginxScope
    private let diagnostics: ImportDiagnosticCollector
    private let directives: [NginxDirective]
    /// The value of `$document_root`, unless it depends on the request.
    private let documentRoot: String?

    init(in scope: NginxScope, diagnostics: ImportDiagnosticCollector) {
        (self.scope, self.diagnostics, self.directives) = (scope, diagnostics, scope.allDirectives("fastcgi_param"))
        self.documentRoot = scope.aliasLocation?.kind == .regex ? nil : scope.directoryMapping?.directory
    }

    /// The directive that sets a variable; php-fpm uses the last of several.
    func directive(for name: String) -> NginxDirective? { directives.last { $0.firstArgument == name } }

    /// The value of a `fastcgi_param`, with user-defined variables expanded.
    func value(of directive: NginxDirective) -> String? {
        guard let text = directive.arguments.dropFirst().first.flatMap({ scope.uniqueExpansion($0) }) else {
            return nil
        }
        return text.contains("{") ? text.replacing(compiledOnce(#/\$\{(\w+)\}(?!\w)/#)) { "$\($0.output.1)" } : text
    }

    func withDocumentRoot(_ text: String) -> String {
        guard let documentRoot else { return text }
        var text: String = text
        for (name, range) in NginxBuiltinVariables.variables(in: text).reversed()
        where name == "document_root" || name == "realpath_root" {
            text.replaceSubrange(range, with: documentRoot)
        }
        return text
    }

    /// Whether nginx passes the path after a script, which a `try_files` for the script erases unless `set` saved it.
    var passesPathInfo: Bool {
        guard let directive = directive(for: "PATH_INFO"), value(of: directive) == "$fastcgi_path_info" else {
            return false
        }
        return scope.tryFilesDirective == nil || !directive.text.contains("fastcgi_path_info")
    }

    /// Reports how PATH_INFO differs if Apus sends it; `isFixed` tells whether all requests run one script.
    func reportPathInfo(at pass: NginxDirective, isFixed: Bool) {
        if isFixed {
            diagnostics.add(.changed, pass.origin, "PATH_INFO is set only after the name of the script that runs")
        }
        guard !passesPathInfo else { return }
        diagnostics.add(
            .changed,
            pass.origin,
            "scripts get the path after their name as PATH_INFO, which nginx left empty"
        )
    }

    /// Reports that a script which runs for other paths than its own gets its own.
    func reportScriptName(_ name: String, at pass: NginxDirective) {
        let hasOwnName: Bool = directive(for: "SCRIPT_NAME").flatMap(value) == name
        let names: String = hasOwnName ? "DOCUMENT_URI" : "SCRIPT_NAME, PHP_SELF and DOCUMENT_URI"
        diagnostics.add(.changed, pass.origin, "the script gets \(name), not the requested path, in \(names)")
    }

    /// Returns `fastcgi.params` for the scripts in `root`.
    func params(root: String, resolvesLinks: Bool) throws(ImportedFastCGI.Unsupported) -> Settings {
        diagnostics.addGeneral(Self.generalDifferences)
        diagnostics.addGeneral(ImportedFastCGI.headerDifferences)
        var params: Settings = Settings()
        for directive in directives where directive.firstArgument != "SCRIPT_FILENAME" {
            let (name, text): (String, String) = (directive.firstArgument, value(of: directive) ?? "$")
            params[[name]] = nil
            if Self.standardValues[name]?.contains(text) == true { continue }
            let constant: String = withDocumentRoot(text)
            let isResolved: Bool = text.contains("$realpath_root")
            if name == "DOCUMENT_ROOT", constant == root, isResolved == resolvesLinks { continue }
            if !constant.contains("$") {
                params[[name]] = .text(constant)
                if isResolved {
                    diagnostics.add(.changed, directive.origin, "symbolic links in this value are not resolved")
                }
            } else if name.hasPrefix("HTTP_") || name.hasPrefix("PHP_") {
                // Without the variable, the client would choose the header, or PHP would lose a restriction.
                throw .init(source: directive.origin, advice: "fastcgi.params are constant: use request_headers.set")
            } else if name == "DOCUMENT_ROOT", text == "$document_root" || text == "$realpath_root" {
                diagnostics.add(.changed, directive.origin, "scripts get their fastcgi.root as DOCUMENT_ROOT")
            } else if name == "PATH_TRANSLATED" {
                diagnostics.add(
                    .changed,
                    directive.origin,
                    "scripts get no PATH_TRANSLATED: use DOCUMENT_ROOT and PATH_INFO"
                )
            } else {
                diagnostics.add(
                    .broken,
                    directive.origin,
                    "fastcgi.params are constant, so the script does not get this value"
                )
            }
        }
        reportUnderscores()
        return params
    }

    private func reportUnderscores() {
        for (name, value) in [("underscores_in_headers", "on"), ("ignore_invalid_headers", "off")] {
            guard let directive = scope.lastDirective(name), directive.firstArgument == value else { continue }
            let advice: String =
                "scripts get no header whose name has an underscore: copy each one with request_headers.set, "
                + #"as in api-key: "${header:api_key}""#
            diagnostics.add(.notImported, directive.origin, advice)
        }
    }
}
