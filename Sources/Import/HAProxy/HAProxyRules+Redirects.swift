import ApusConfiguration

// Imports redirect rules.

extension HAProxyRules {
    /// Translates an HAProxy redirect rule into a route.
    func redirect(_ line: HAProxyLine, _ value: (String) -> String?) -> ImportedRoute? {
        let status = value("code").flatMap(Int.init) ?? 302
        var route: ImportedRoute?
        let slash = line.words.contains("append-slash") ? "/" : ""
        // A line break in the redirect target is a way to inject additional response headers in HAProxy.
        if (value("location") ?? value("prefix"))?.contains("\\n") ?? false {
            return .notImplemented(
                remarks.add(.returns501, line.text, at: line.position, "add a route with 'redirect' and these headers")
            )
        }
        if let scheme = value("scheme") {
            route = ImportedRoute(target: Settings())
            route?.target["redirect.scheme"] = .text(scheme)
            if !slash.isEmpty { route?.target["redirect.path"] = "${path}/" }
            if line.words.contains("drop-query") { route?.target["redirect.strip_query"] = "true" }
            if status != 301 { route?.target["redirect.status"] = .text("\(status)") }
        } else if let target = value("location"), let template = HAProxyTemplate.template(target, maps) {
            route = redirectRoute(template, status)
        } else if let target = value("prefix"), let template = HAProxyTemplate.template(target, maps) {
            let start = template == "/" ? "" : MatchBuilder.withoutTrailingSlash(template)
            let query = line.words.contains("drop-query") ? "" : HAProxyTemplate.querySuffixTemplate(maps)
            route = redirectRoute(start + "${path}" + slash + query, status)
        }
        let cookie =
            value("set-cookie").map { "\($0); path=/;" }
            ?? value("clear-cookie").map { "\($0.hasSuffix("=") ? $0 : $0 + "="); path=/; Max-Age=0;" }
        if let cookie { route?.settings[["response_headers", "add", "Set-Cookie"]] = .text(cookie) }
        return route
            ?? .notImplemented(remarks.add(.returns501, line.text, at: line.position, "add a route with 'redirect'"))
    }

    /// A redirect to a URL or path, which may contain Apus variables.
    ///
    /// A relative target is sent unchanged, because a downstream proxy may have terminated TLS.
    private func redirectRoute(_ target: String, _ status: Int) -> ImportedRoute {
        var route = ImportedRoute(target: Settings())
        let query = HAProxyTemplate.querySuffixTemplate(maps)
        let url = target.hasSuffix(query) ? target.dropLast(query.count) : target[...]
        let form = #/(https?):\/\/(\$\{host\}|[^\/:$?#]+)(?::(\d+))?((?:\/|\$\{path\})[^?#]*)?/#
        guard let parts = url.wholeMatch(of: form), !url.contains("${query}"), !url.contains(query) else {
            route.target["respond.status"] = .text("\(status)")
            route.target["respond.headers.location"] = .text(target)
            return route
        }
        let path = parts.output.4.map(String.init) ?? "/"
        route.target["redirect.scheme"] = .text(String(parts.output.1))
        if parts.output.2 != "${host}" { route.target["redirect.host"] = .text(String(parts.output.2)) }
        route.target["redirect.port"] = parts.output.3.map { .text(String($0)) }
        if path != "${path}" { route.target["redirect.path"] = .text(path) }
        if !target.hasSuffix(query) { route.target["redirect.strip_query"] = "true" }
        if status != 301 { route.target["redirect.status"] = .text("\(status)") }
        return route
    }
}
