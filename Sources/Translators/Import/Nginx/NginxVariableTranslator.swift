import Base
import ConfigurationReader

/// Translates strings with nginx variables into Apus templates.
struct NginxVariableTranslator {
    let scope: NginxScope
    /// Whether regex captures such as `$1` are available in this string even if the nginx scope defines none.
    var assumesRegexCapturesExist = false

    init(scope: NginxScope) { self.scope = scope }

    /// The nginx variables that have an equivalent in route templates.
    private static let routeVariablesByNginxName = [
        "remote_addr": "client_ip", "binary_remote_addr": "client_ip", "realip_remote_addr": "client_ip",
        "proxy_add_x_forwarded_for": "client_ip", "remote_port": "client_port", "scheme": "scheme", "host": "host",
        "http_host": "host", "server_port": "port", "uri": "path", "document_uri": "path", "args": "query",
        "query_string": "query", "request_id": "request_id", "ssl_client_s_dn": "certificate_subject",
    ]
    /// The nginx variables whose equivalents Kubernetes objects cannot use.
    private static let fileOnlyVariablesByNginxName: [String: String] = [
        "request_method": "request:method", "ssl_protocol": "tls:version", "ssl_server_name": "tls:sni",
        "hostname": "node:name", "msec": "time:unix",
    ]

    /// Converts nginx variables to Apus variables.
    ///
    /// Returns nil if one is unsupported.
    func translateVariables(in text: String) -> String? {
        guard let text = scope.uniqueExpansion(text, keepsMapVariables: true) else { return nil }
        var written = ""
        var rest = text[...]
        for (variable, range) in NginxBuiltinVariables.variables(in: text) {
            written += rest[..<range.lowerBound]
            guard let value = translateVariable(named: variable) else { return nil }
            written += value
            rest = rest[range.upperBound...]
        }
        return written + rest
    }

    /// The string as a hash or rate limit key, or nil if it is not usable as one.
    func hashKeyTemplate(_ text: String) -> String? {
        // Approximate the raw request URI with the path and query.
        let text = text.replacing(compiledOnce(#/\$\{?request_uri\}?/#)) { _ in "$uri?$args" }
        return translateVariables(in: text).flatMap {
            $0.contains("${") && !$0.contains("${request_id}") && !$0.contains("${time:") ? $0 : nil
        }
    }

    /// Whether the text comes from an Ingress snippet, which has no enclosing blocks, rather than from a file.
    private var isInSnippet: Bool { scope.enclosingBlocks.isEmpty }

    private func translateVariable(named variable: String) -> String? {
        if scope.isPeerAddress(variable) { return nil }
        if !isInSnippet, let name = Self.fileOnlyVariablesByNginxName[variable] {
            return "${\(name)}"
        }
        if let name = Self.routeVariablesByNginxName[variable] { return "${\(name)}" }
        if variable == "server_name" {
            return scope.allDirectives("server_name").first.map { $0.firstArgument.trimmingPrefix(".").lowercased() }
        }
        if let map = scope.mapName(of: variable) { return "${map:\(map)}" }
        if variable.count == 1, variable.first?.isNumber ?? false { return captureGroupTemplate(variable) }
        if variable == "request_uri" { return "${path}\(emulateVariableWithMap("is_args") ?? "")${query}" }
        if let generatedMaps = emulateVariableWithMap(variable) { return generatedMaps }
        // A header from the auth response is copied to the request under the same name.
        if let set = scope.allDirectives("auth_request_set").last(where: { $0.firstArgument == "$\(variable)" }),
            let header = Self.authResponseHeader(readBy: set)
        {
            return "${header:\(header)}"
        }
        switch NginxBuiltinVariables.conditionSubject(forVariable: variable) {
        case .header(let name) where variable.hasPrefix("http_"): return "${header:\(name)}"
        case .cookie(let name): return "${cookie:\(name)}"
        case .query(let name): return "${query:\(name)}"
        default: return nil
        }
    }

    /// A template for a capture group, or nil if there is no regex match in scope.
    private func captureGroupTemplate(_ groupNumber: String) -> String? {
        if assumesRegexCapturesExist { return "${\(groupNumber)}" }
        guard let groups = scope.captureGroups else { return nil }
        if case .path = groups { return "${\(groupNumber)}" }
        return "${map:\(groups.mapName(of: groupNumber, in: scope.generatedMaps))}"
    }

    /// Emulates an nginx variable that Apus lacks, by generating a map that computes it from another variable.
    private func emulateVariableWithMap(_ variable: String) -> String? {
        let generatedMaps = scope.generatedMaps
        let name: String? =
            switch variable {
            case "is_args":
                generatedMaps.registerMap(key: "${query}", matching: ".", value: "?", preferredName: "is-args")
            case "https":
                generatedMaps.registerMap(key: "${scheme}", matching: "^https$", value: "on", preferredName: "https")
            case "server_protocol" where !isInSnippet:
                generatedMaps.httpVersionMapName(prefix: "HTTP/")
            case "ssl_client_verify": generatedMaps.clientCertificateStatusMapName
            default: nil
            }
        return name.map { "${map:\($0)}" }
    }

    /// The auth response header that an `auth_request_set` reads, if any.
    static func authResponseHeader(readBy authRequestSet: NginxDirective) -> String? {
        let name = authRequestSet.arguments.last?.wholeMatch(of: compiledOnce(#/\$\{?upstream_http_(\w+)\}?/#))?.output
            .1
        return name.flatMap { $0 == "set_cookie" ? nil : String($0).replacing("_", with: "-") }
    }

    // MARK: Redirects

    /// Returns a route that redirects to the target of an nginx `return` or `rewrite`, or nil if the target is unsupported.
    ///
    /// With `keepsQuery`, the request's query string is kept unless the target ends with `?`.
    func redirect(to target: String, status: Int, keepsQuery: Bool) -> ImportedRoute? {
        guard let target = scope.uniqueExpansion(target, keepsMapVariables: true) else { return nil }
        if startsWithPossibleURL(target) { return literalRedirect(target, status, keepsQuery: keepsQuery) }
        if !scope.isOn("absolute_redirect", default: true), !target.contains("://") {
            return literalRedirect(target, status, keepsQuery: keepsQuery)
        }
        var settings = Settings()
        let (scheme, host, port, written) = Self.urlComponents(of: target)
        // A snippet's literal target cannot omit the `?` of an empty query, so there a host before the whole URI is kept.
        if !(isInSnippet && written.hasPrefix("$request_uri")), Self.mayContainPath(host, port) {
            return literalRedirect(target, status, keepsQuery: keepsQuery)
        }
        if let scheme, scheme != "$scheme" { settings["scheme"] = .text(scheme) }
        if let host, !["$host", "$http_host"].contains(host) {
            guard let host = translateVariables(in: host) else { return nil }
            settings["host"] = .text(host)
        }
        if let port, port != "$server_port" { settings["port"] = .text(port) }
        var rest = written
        var hasQuery = keepsQuery
        for ending in ["$is_args$args", "?$args", "?$query_string", "$is_args$query_string"]
        where rest.hasSuffix(ending) {
            rest.removeLast(ending.count)
            hasQuery = true
        }
        if rest.hasSuffix("$request_uri") {
            rest = "\(rest.dropLast("$request_uri".count))$uri"
            hasQuery = true
        }
        // A trailing `?` in a `rewrite` target drops the original query string.
        if rest.hasSuffix("?") {
            rest.removeLast()
            hasQuery = false
        }
        if rest.isEmpty { rest = "/" }
        guard let path = translateVariables(in: rest) else { return nil }
        if path != "${path}" { settings["path"] = .text(path) }
        if !hasQuery { settings["strip_query"] = "true" }
        let isPlain = !path.contains("?") && !path.contains("#") && (path.hasPrefix("/") || path.hasPrefix("${"))
        let leadsElsewhere = settings.entries.contains { $0.key != "strip_query" }
        guard isPlain, leadsElsewhere, [301, 302, 303, 307, 308].contains(status) else {
            return literalRedirect(target, status, keepsQuery: keepsQuery)
        }
        settings["status"] = .text("\(status)")
        var route = ImportedRoute(actionSettings: Settings())
        route.actionSettings["redirect"] = .mapping(settings)
        return route
    }

    /// Whether a target starts with a variable that may be a complete URL, which cannot be split into its parts.
    private func startsWithPossibleURL(_ target: String) -> Bool {
        guard let first = NginxBuiltinVariables.variables(in: target).first, first.range.lowerBound == target.startIndex
        else { return false }
        guard Int(first.name) != nil else {
            return !["scheme", "uri", "document_uri", "request_uri"].contains(first.name)
        }
        return if case .text? = scope.captureGroups { true } else { false }
    }

    /// Whether a URL's host or port has a variable, such as a capture or a map, whose value may begin the path.
    private static func mayContainPath(_ host: String?, _ port: String?) -> Bool {
        let hostVariables: Set<String> = [
            "host", "http_host", "server_name", "server_port", "hostname", "ssl_server_name",
        ]
        return NginxBuiltinVariables.variables(in: "\(host ?? ""):\(port ?? "")").contains {
            !hostVariables.contains($0.name)
        }
    }

    /// Splits a URL or path into components, each of which may contain variables.
    private static func urlComponents(of target: String) -> (
        scheme: String?, host: String?, port: String?, path: String
    ) {
        let target = target.replacing(compiledOnce(#/\$\{(request_uri|uri|scheme)\}(?!\w)/#)) { "$\($0.output.1)" }
        guard let sign = target.firstRange(of: "://"),
            ["http", "https", "$scheme"].contains(String(target[..<sign.lowerBound]))
        else { return (nil, nil, nil, target) }
        let rest = target[sign.upperBound...]
        var end = rest.firstIndex { $0 == "/" || $0 == "?" } ?? rest.endIndex
        for variable in ["$request_uri", "$uri", "$is_args", "$args"] {
            if let found = rest.firstRange(of: variable), found.lowerBound < end { end = found.lowerBound }
        }
        let authority = rest[..<end].split(separator: ":", maxSplits: 1).map(String.init)
        let port = authority.count == 2 ? authority[1] : nil
        return (String(target[..<sign.lowerBound]), authority.first, port, String(rest[end...]))
    }

    /// A response whose Location header is the target as written.
    private func literalRedirect(_ target: String, _ status: Int, keepsQuery: Bool) -> ImportedRoute? {
        // A snippet cannot use the map that `$is_args` needs.
        var target =
            isInSnippet
            ? target.replacing("$request_uri", with: "$uri?$args").replacing("$is_args", with: "?") : target
        var query = ""
        if keepsQuery, target.hasSuffix("?") {
            target.removeLast()
        } else if keepsQuery, isInSnippet {
            query = (target.contains("?") ? "&" : "?") + "${query}"
        } else if keepsQuery {
            let value = target.contains("?") ? "&${1}" : "?${1}"
            query =
                "${map:\(scope.generatedMaps.registerMap(key: "${query}", matching: "^(.+)$", value: value, preferredName: "query"))}"
        }
        return translateVariables(in: target).map { location in
            var route = ImportedRoute.responding(withStatus: status)
            route.actionSettings["respond.headers.location"] = .text(location + query)
            return route
        }
    }
}
