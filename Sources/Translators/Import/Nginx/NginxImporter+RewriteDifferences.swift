import Base
import ConfigurationReader

// nginx runs directives one after the other on a changing request. An Apus route sees only the original request.

extension NginxImporter {
    /// Reports a `rewrite` if directives in the location that serves the rewritten path would behave differently in
    /// Apus.
    ///
    /// `scope` is that location's scope. `location` is nil if the request stays in the location that has the `rewrite`.
    func reportRewriteDifferences(of rewrite: NginxDirective, in scope: NginxScope, location: NginxLocation?) {
        let block = scope.enclosingBlocks.last ?? []
        if let uri = block.proxyPassURI {
            let isImported =
                if let location {
                    uri == location.pathPattern || uri == "$uri$is_args$args"
                } else {
                    !uri.contains("$") || block.proxyPassPathPrefix(after: rewrite) != nil
                }
            if !isImported {
                reportBehaviorDifference(
                    rewrite,
                    "in Apus, backends get the rewritten path without the URI of proxy_pass: adjust rewrite.path"
                )
            }
        }
        var readers = scope.allDirectives("proxy_set_header") + scope.allDirectives("add_header")
        if location != nil {
            readers += block.filter { ["if", "return"].contains($0.name) }.withDescendants
        }
        var changed: Set = ["uri", "document_uri"]
        let changesQuery = rewrite.arguments[1].contains("?")
        if changesQuery { changed.formUnion(["args", "is_args", "query_string"]) }
        func usesRewrittenVariable(_ directive: NginxDirective) -> Bool {
            NginxBuiltinVariables.firstVariable(in: directive.text) {
                changed.contains($0) || changesQuery && $0.hasPrefix("arg_")
            }
                != nil
        }
        guard !readers.isEmpty else { return }
        for map in scope.allDirectives("map") where ([map] + map.descendants).contains(where: usesRewrittenVariable) {
            changed.insert(String(map.arguments.last?.dropFirst() ?? ""))
        }
        if let reader = readers.first(where: usesRewrittenVariable) {
            reportBehaviorDifference(
                rewrite,
                "in Apus, \(reader.name) in line \(reader.position.line) sees the original path and query",
                losesProtection: readers.contains { $0.name == "if" && $0.hasProtection && usesRewrittenVariable($0) }
            )
        }
    }

    /// Reports a `proxy_pass` that uses its location's capture groups after another regex may have reset them.
    func reportOverwrittenCaptures(in block: [NginxDirective], scope: NginxScope) {
        guard let pass = block.last(where: { $0.name == "proxy_pass" }), pass.text.contains(compiledOnce(#/\$\d/#))
        else { return }
        let runsRegex = block.contains { directive in
            directive.name == "rewrite"
                || directive.name == "if"
                    && (directive.text.contains("~")
                        || NginxBuiltinVariables.firstVariable(in: directive.text) { scope.mapName(of: $0) != nil }
                            != nil)
        }
        if runsRegex {
            reportBehaviorDifference(
                pass,
                "in Apus, $1, $2, ... refer to the location's regex, even if a later regex matched"
            )
        }
    }

    /// Reports a redirect whose target starts with a value from the request, which Apus escapes so that it cannot be a URL.
    func reportURLFromRequest(in route: ImportedRoute, of directive: NginxDirective, scope: NginxScope) {
        guard let location = route.actionSettings["respond.headers.location"]?.text, location.hasPrefix("${"),
            !location.drop(while: { $0 != "}" }).hasPrefix("}://")
        else { return }
        var (values, starts): ([String], [String]) = ([location], ["${header:", "${query", "${cookie:"])
        if location.hasPrefix("${map:"), let name = ImportedConfig.referencedMapNames(in: [location]).first,
            var map = NginxCacheVariables(scope: scope).forwardingHeaders.mapsByName[name]
        {
            if map["key"] != "${path}" { starts += (1...9).map { "${\($0)}" } }
            map["key"] = nil
            values = Setting.mapping(map).allStrings
        }
        guard values.contains(where: { starts.contains(where: $0.hasPrefix) }) else { return }
        let advice: String =
            "Apus escapes a value from the request, so it can be a path but no URL with a host or query: "
            + "list the targets in a map, or redirect in the backend"
        diagnostics.add(location.hasPrefix("${header:referer}") ? .broken : .changed, directive.origin, advice)
    }

    func reportBehaviorDifference(_ directive: NginxDirective, _ difference: String, losesProtection: Bool = false) {
        diagnostics.add(losesProtection ? .unprotected : .changed, directive.origin, difference)
    }
}

extension NginxDirective {
    /// Whether this is `rewrite ^ $request_uri`, which restores the escapes that nginx has decoded.
    var isRewriteToRequestURI: Bool {
        name == "rewrite" && arguments.count == 2 && ["^", ".*", "^.*$", "^(.*)$", "^/"].contains(firstArgument)
            && ["$request_uri", "$request_uri?"].contains(arguments[1])
    }
}

extension [NginxDirective] {
    /// The URI of the block's `proxy_pass`, if it has one.
    fileprivate var proxyPassURI: String? {
        last { $0.name == "proxy_pass" }.flatMap { NginxProxyPassTarget($0.firstArgument, isGRPC: false)?.path }
    }

    /// Returns the literal path prefix that `proxy_pass` adds after a `rewrite … break`, if any.
    ///
    /// For `proxy_pass http://app/v1$uri$is_args$args`, the prefix is `/v1`.
    func proxyPassPathPrefix(after rewrite: NginxDirective) -> String? {
        // After `rewrite ^ $request_uri`, `$uri` already includes the query string.
        let ending = contains(where: \.isRewriteToRequestURI) ? "$uri" : "$uri$is_args$args"
        guard rewrite.arguments.last == "break", let uri = proxyPassURI, uri.hasSuffix(ending) else { return nil }
        let prefix = uri.dropLast(ending.count)
        return prefix.contains("$") ? nil : String(prefix)
    }
}
