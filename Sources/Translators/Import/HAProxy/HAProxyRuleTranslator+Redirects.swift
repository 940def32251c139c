import Base
import ConfigurationReader

// Imports redirect rules.

extension HAProxyRuleTranslator {
    /// Translates an HAProxy redirect rule into a route.
    func translateRedirectRule(_ line: HAProxyLine, optionValue: (String) -> String?) -> ImportedRoute? {
        let status = optionValue("code").flatMap(Int.init) ?? 302
        var route: ImportedRoute?
        let slash =
            line.words.contains("append-slash")
            ? "${map:\(mapTranslator.generatedMaps.registerMap(key: "${path}", matching: "[^/]$", value: "/", preferredName: "slash"))}"
            : ""
        // Some HAProxy configurations add response headers by putting a line break in the redirect target. This cannot
        // be imported, so respond with 501.
        if (optionValue("location") ?? optionValue("prefix"))?.contains("\\n") ?? false {
            return .notImplemented(
                diagnostics.add(
                    .returns501,
                    line.text,
                    at: line.position,
                    "the redirect target adds header lines after a line break: add a route with 'redirect' and response_headers"
                )
            )
        }
        if let scheme = optionValue("scheme") {
            route = ImportedRoute(actionSettings: Settings())
            route?.actionSettings["redirect.scheme"] = .text(scheme)
            if !slash.isEmpty { route?.actionSettings["redirect.path"] = .text("${path}" + slash) }
            if line.words.contains("drop-query") { route?.actionSettings["redirect.strip_query"] = "true" }
            route?.actionSettings["redirect.status"] = .text("\(status)")
        } else if let target = optionValue("location"),
            let template = HAProxyFormatTranslator.translateFormatString(target, using: mapTranslator)
        {
            if template.starts(with: compiledOnce(#/\$\{(header|cookie|query):[^}]*\}(?!:)/#)) {
                diagnostics.add(.changed, line.origin, "Apus percent-encodes this value, so it cannot be a whole URL")
            }
            route = redirectRoute(template, status)
        } else if let target = optionValue("prefix"),
            let template = HAProxyFormatTranslator.translateFormatString(target, using: mapTranslator)
        {
            let start = template == "/" ? "" : RouteMatchBuilder.withoutTrailingSlash(template)
            let query =
                line.words.contains("drop-query") ? "" : HAProxyFormatTranslator.querySuffixTemplate(mapTranslator)
            route = redirectRoute(start + "${path}" + slash + query, status)
        }
        let cookie =
            optionValue("set-cookie").map { "\($0); path=/;" }
            ?? optionValue("clear-cookie").map { "\($0.hasSuffix("=") ? $0 : $0 + "="); path=/; Max-Age=0;" }
        if let cookie { route?.settings[["response_headers", "add", "Set-Cookie"]] = .text(cookie) }
        return route
            ?? .notImplemented(
                diagnostics.add(
                    .returns501,
                    line.text,
                    at: line.position,
                    "unsupported redirect target: add a route with 'redirect'"
                )
            )
    }

    /// Adds the condition of `ignore-empty`, which skips a redirect whose location is empty.
    func requiringRedirectTarget(_ condition: ConditionExpression, of line: HAProxyLine) -> ConditionExpression {
        guard line.words.contains("ignore-empty"), let target = line.word(after: "location"),
            let key = HAProxyFormatTranslator.translateFormatString(target, using: mapTranslator), key.hasPrefix("${")
        else { return condition }
        let map: String = mapTranslator.generatedMaps.registerMap(
            key: key,
            matching: ".",
            value: "1",
            preferredName: "moved"
        )
        return .all([condition, .condition(.map(map), [.anything])])
    }

    /// Builds a route that redirects to a URL or path, which may contain Apus variables.
    ///
    /// A relative target stays relative, because Apus may not know the client's scheme if a proxy in front terminates
    /// TLS.
    private func redirectRoute(_ target: String, _ status: Int) -> ImportedRoute {
        var route = ImportedRoute(actionSettings: Settings())
        let query = HAProxyFormatTranslator.querySuffixTemplate(mapTranslator)
        let url = target.hasSuffix(query) ? target.dropLast(query.count) : target[...]
        let form = compiledOnce(#/(https?):\/\/(\$\{host\}|[^\/:$?#]+)(?::(\d+))?((?:\/|\$\{path\})[^?#]*)?/#)
        guard let parts = url.wholeMatch(of: form), !url.contains("${query}"), !url.contains(query) else {
            route.actionSettings["respond.status"] = .text("\(status)")
            route.actionSettings["respond.headers.location"] = .text(target)
            return route
        }
        let path = parts.output.4.map(String.init) ?? "/"
        route.actionSettings["redirect.scheme"] = .text(String(parts.output.1))
        if parts.output.2 != "${host}" { route.actionSettings["redirect.host"] = .text(String(parts.output.2)) }
        route.actionSettings["redirect.port"] = parts.output.3.map { .text(String($0)) }
        if path != "${path}" { route.actionSettings["redirect.path"] = .text(path) }
        if !target.hasSuffix(query) { route.actionSettings["redirect.strip_query"] = "true" }
        route.actionSettings["redirect.status"] = .text("\(status)")
        return route
    }
}
