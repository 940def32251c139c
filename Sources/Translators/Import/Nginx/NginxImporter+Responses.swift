import ApusConfiguration
import Base
import ConfigurationReader

// Imports response settings: error pages, compression, and Location and cookie rewriting.

extension NginxImporter {
    /// A route's response settings.
    ///
    /// `rewritesHost`: Whether the backend receives a different Host than the client sent.
    func responseSettings(in scope: NginxScope, rewritesHost: Bool) -> Settings {
        var settings = Settings()
        settings["compression"] = compressionSetting(in: scope)
        settings["rewrite_back"] = locationAndCookieRewrites(in: scope, rewritesHost: rewritesHost)
        return settings
    }

    // MARK: Errors

    /// Imports `error_page` and the backend statuses to intercept.
    ///
    /// `status`: The only status of a fixed response. `servesStaticFiles`: Skips the fallbacks for missing files.
    func addErrorPages(
        to settings: inout Settings,
        in scope: NginxScope,
        status: Int? = nil,
        servesStaticFiles: Bool = false
    ) {
        guard !isInErrorPage else { return }
        let isProxied: Bool = status == nil && !servesStaticFiles
        let intercepts: Bool =
            isProxied && (scope.isOn("proxy_intercept_errors") || scope.isOn("grpc_intercept_errors"))
        func changeError(_ code: Int, by page: NginxDirective, to status: Int, _ headers: Settings) {
            let status: Int = page.newErrorStatus ?? status
            settings.changeError(code, to: status, headers: headers, skipsBackends: isProxied && !intercepts)
        }
        // A proxy generates these 5xx statuses itself, so an error page that covers all four is imported as the `5xx` page.
        let usual: Set = [500, 502, 503, 504]
        var statuses: [Int] = []
        for directive in scope.allDirectives("error_page") where !(servesStaticFiles && directive.isNotFoundFallback) {
            // With `auth_request`, the 401 page becomes the login URL.
            if directive.arguments.dropLast().contains("401"), scope.isOn("auth_request") { continue }
            // The first page for a status wins.
            var codes: [Int] = directive.errorStatuses.filter { 400...599 ~= $0 && !statuses.contains($0) }
            let page: String = directive.arguments.last ?? ""
            let possible: [Int] = directive.errorStatuses.filter { code in
                status.map { $0 == code }
                    ?? (intercepts || code >= 494 || [400, 401, 408, 413, 429].contains(code)
                        || servesStaticFiles && 403...416 ~= code)
            }
            let isURL: Bool = page.contains(compiledOnce(#/^https?:\/\/[^$]*$/#))
            let path: String? = errorPageFile(page, in: scope)
            if !possible.isEmpty, let inline = inlineErrorPage(page, in: scope),
                possible.allSatisfy({ $0 >= 400 && !(494...497 ~= $0) })
            {
                statuses += codes
                for code in codes where possible.contains(code) {
                    settings[["error_pages", "\(code)"]] = inline.page
                    let newStatus: Int = directive.arguments.contains("=") ? inline.status : code
                    changeError(code, by: directive, to: newStatus, inline.headers)
                }
                continue
            }
            if !possible.isEmpty, !isURL && path == nil || possible.contains(where: { $0 < 400 || 494...497 ~= $0 }) {
                let advice = "unsupported error page: set error_pages to files that end in .html, .json or .txt"
                // With `=`, the page is the route's actual response.
                let breaks: Bool = directive.arguments.contains("=") && status != nil && status != 403
                diagnostics.add(breaks ? .broken : .notImported, directive.text, at: directive.position, advice)
            }
            guard isURL || path != nil else { continue }
            if !isURL { codes = statusesThatMayShow(directive, among: codes, in: scope) }
            statuses += codes
            for code in codes where possible.contains(code) {
                let headers: Setting = isURL ? ["location": .text(page)] : [:]
                let newStatus: Int = isURL ? 302 : directive.arguments.contains("=") ? 200 : code
                changeError(code, by: directive, to: newStatus, headers.settings)
            }
            guard let path else { continue }
            if codes.contains(where: possible.contains) {
                reportDifferences(ofErrorPage: directive, file: path, in: scope)
            }
            let isForAll = usual.isSubset(of: codes)
            for code in codes where !isForAll || code < 500 { settings[["error_pages", "\(code)"]] = .text(path) }
            if isForAll { settings["error_pages.5xx"] = .text(path) }
        }
        if intercepts, !statuses.isEmpty {
            settings.append(statuses.map { .text("\($0)") }, to: ["intercept_errors"])
        }
    }

    private func reportDifferences(ofErrorPage directive: NginxDirective, file: String, in scope: NginxScope) {
        let page: String = directive.arguments.last ?? ""
        diagnostics.reportErrorPage(try? environment.readFile(at: file), of: directive.origin)
        for header in page.hasPrefix("/") ? scope.scope(for: page).peek("add_header") : []
        where header.arguments.last == "always" && !scope.peek("add_header").map(\.text).contains(header.text) {
            reportBehaviorDifference(header, "error pages get only the headers of the route that failed")
        }
    }

    /// The response of an error page whose location only returns a text.
    private func inlineErrorPage(_ uri: String, in scope: NginxScope) -> (
        page: Setting, status: Int, headers: Settings
    )? {
        guard let location = uri.hasPrefix("/") ? scope.location(for: uri) : scope.namedLocation(uri),
            let block = location.directive.block,
            block.allSatisfy({ ["return", "default_type", "add_header", "internal"].contains($0.name) }),
            let response = block.first(where: { $0.name == "return" }), response.arguments.count == 2,
            let status = Int(response.firstArgument), status / 100 != 3
        else { return nil }
        let inner: NginxScope = scope.serverScope.entering(location)
        guard !response.text.contains("$uri"),
            let body = NginxVariableTranslator(scope: inner).translateVariables(in: response.arguments[1]),
            let type = contentType(in: inner, location)
        else { return nil }
        var headers: Settings = Settings()
        for header in block
        where header.name == "add_header" && header.arguments.count == 3
            && header.firstArgument.lowercased() != "content-type"
        {
            if header.text.contains("$") {
                reportBehaviorDifference(header, "error pages get no headers with variables from their own location")
            } else {
                headers[[header.firstArgument]] = .text(header.arguments[1])
            }
        }
        diagnostics.reportErrorPage(nil, of: response.origin)
        return (["body": .text(body), "type": type], status, headers)
    }

    /// The steps for a fixed error response, which `error_page` may hand to a named location.
    func errorSteps(for route: ImportedRoute, in scope: NginxScope) -> [RoutingTreeNode] {
        var route: ImportedRoute = route
        guard let status = route.fixedStatus, status >= 400, route.actionSettings["respond.body"] == nil else {
            return [.route(.constant(true), route)]
        }
        guard !isInErrorPage,
            let page = scope.allDirectives("error_page").first(where: { $0.errorStatuses.contains(status) }),
            let location = scope.namedLocation(page.arguments.last),
            errorPageFile(location.pathPattern, in: scope) == nil
        else {
            addErrorPages(to: &route.settings, in: scope, status: status)
            return [.route(.constant(true), route)]
        }
        isInErrorPage = true
        defer { isInErrorPage = false }
        _ = reportUnsupportedDirectives(location.directive.block ?? [])
        let own: [RoutingTreeNode] = handlerSteps(of: location, in: scope.serverScope.entering(location))
        let steps: [RoutingTreeNode] =
            location.hasBackend ? applyingBodyLimit(of: scope, to: own, ofNamed: location) : own
        let jump: RoutingTreeNode = RoutingTreeNode.group(.constant(true), steps).changingRoutes {
            // Without `=`, a response with a body keeps the error's status.
            guard !page.arguments.contains("="),
                $0.isProxied || $0.actionSettings["files"] != nil || $0.actionSettings["respond.body"] != nil
            else { return }
            $0.settings.append([["status": .text("\(page.newErrorStatus ?? status)")]], to: ["response_rules"])
        }
        // Keep the denial for any request that the named location's routes do not match.
        return [jump] + ([401, 403, 404].contains(status) ? [.route(.constant(true), route)] : [])
    }

    /// Omits and reports the statuses whose error page would reach clients that nginx does not let read it.
    private func statusesThatMayShow(_ errorPage: NginxDirective, among statuses: [Int], in scope: NginxScope) -> [Int]
    {
        let page: String = errorPage.arguments.last ?? ""
        if page.hasPrefix("@") { return statuses }
        let allowed: [Int] =
            isProtected(page, from: scope)
            ? [] : statuses.filter { ![401, 403].contains($0) || isPublic(page, in: scope) }
        if allowed != statuses {
            reportBehaviorDifference(
                errorPage,
                "access rules protect this page, so clients that may not have passed them get a built-in page; "
                    + "if the page is public, add it to error_pages"
            )
        }
        return allowed
    }

    /// The file behind an error page URI, or nil if it is not a static file of a supported type.
    private func errorPageFile(_ page: String, in scope: NginxScope) -> String? {
        if let named = scope.namedLocation(page) {
            // A maintenance page is often a named location that rewrites every path to one file.
            let inner: NginxScope = scope.serverScope.entering(named)
            let rules: [NginxDirective] = (named.directive.block ?? []).filter {
                !["root", "internal"].contains($0.name)
            }
            guard rules.count == 1, !hasAccessRules(in: inner, missingFrom: NginxScope(enclosingBlocks: [])),
                let file = rules[0].text.wholeMatch(
                    of: compiledOnce(#/(?:rewrite \^?(?:\(?\.\*\)?\$?)?|try_files) (\/\S+) (?:break|=\d+)/#)
                )
            else { return nil }
            return errorPageFile(String(file.output.1), in: NginxScope(enclosingBlocks: [inner.peek("root")]))
        }
        guard page.hasPrefix("/"), !page.contains("$"),
            [".html", ".htm", ".json", ".txt"].contains(where: page.lowercased().hasSuffix)
        else { return nil }
        let location: NginxLocation? = scope.location(for: page)
        let block: [NginxDirective] = location?.directive.block ?? []
        guard !block.contains(where: { $0.name == "return" || $0.name.hasSuffix("_pass") }) else { return nil }
        if let alias = block.last(where: { $0.name == "alias" })?.firstArgument {
            return location?.kind == .regex ? nil : alias + page.dropFirst(location?.pathPattern.count ?? 0)
        }
        let rootDirective: NginxDirective? = scope.scope(for: page).rootDirective
        guard rootDirective?.name != "alias" else { return nil }
        // Fall back to the default root of Debian's nginx.
        let root = rootDirective?.firstArgument ?? "/usr/share/nginx/html"
        return root.hasPrefix("/") && !root.contains("$") ? RouteMatchBuilder.withoutTrailingSlash(root) + page : nil
    }

    // MARK: Compression

    /// Translates `gzip` into `compression`.
    ///
    /// Returns nil if it is off.
    func compressionSetting(in scope: NginxScope) -> Setting? {
        guard scope.isOn("gzip") else { return nil }
        var settings = Settings()
        let types = scope.lastDirective("gzip_types")?.arguments ?? []
        if types.contains("*") {
            settings["types"] = "*/*"
        } else if !types.allSatisfy(ResponseSettings.Compression.isCompressibleType) {
            settings["types"] = .list((["text/html"] + types.filter { $0 != "text/html" }).map { .text($0) })
        }
        if let size = scope.lastDirective("gzip_min_length").flatMap({ UnitConverter.parseSize($0.firstArgument) }),
            size != 1_024
        {
            settings["min_size"] = .text(UnitConverter.formatted(bytes: size))
        }
        if let level = scope.lastDirective("gzip_comp_level")?.firstArgument, level != "1" {
            settings["level"] = .text(level)
        }
        return settings.isEmpty ? "true" : .mapping(settings)
    }

    // MARK: Location and cookie rewriting

    /// Imports `proxy_redirect default` for a backend that may name its own address although it gets another Host.
    func addDefaultProxyRedirect(to settings: inout Settings, in scope: NginxScope, target: NginxProxyPassTarget) {
        let rules: [String] = scope.peek("proxy_redirect").map(\.firstArgument)
        guard rules.isEmpty || rules.contains("default"), settings["rewrite.host"]?.text != target.defaultHostHeader,
            poolNamesByUpstream[target.authority] == nil, let url = scope.peek("proxy_pass").last?.firstArgument,
            !url.contains("$"), !url.contains("unix:"), let location = scope.enclosingLocations.last
        else { return }
        let (old, new): (String, String) =
            target.path == nil ? (url + "/", "/") : (url, NginxLocation(location).pathPattern)
        settings[["rewrite_back", "locations", old]] = .text(new)
    }

    private func locationAndCookieRewrites(in scope: NginxScope, rewritesHost: Bool) -> Setting? {
        var settings = Settings()
        let keys = [
            ("proxy_redirect", "locations"), ("proxy_cookie_path", "cookie_paths"),
            ("proxy_cookie_domain", "cookie_domains"),
        ]
        for (name, key) in keys {
            for directive in scope.allDirectives(name) where directive.arguments != ["default"] {
                let words = directive.arguments
                if words == ["off"] {
                    if key == "locations", rewritesHost { return "false" }
                    continue
                }
                guard words.count == 2, !words[0].hasPrefix("~"), !words[0].isEmpty,
                    !words.contains(where: { $0.contains { "$; ".contains($0) } })
                else {
                    let advice = "unsupported arguments: set rewrite_back.\(key) to literal values"
                    diagnostics.add(.notImported, directive.text, at: directive.position, advice)
                    continue
                }
                settings[[key, words[0]]] = .text(words[1])
            }
        }
        return settings.isEmpty ? nil : .mapping(settings)
    }
}

extension NginxDirective {
    /// The statuses that an `error_page` applies to.
    var errorStatuses: [Int] { arguments.dropLast().compactMap(Int.init) }

    /// The status after `=` in an `error_page`.
    fileprivate var newErrorStatus: Int? { arguments.first { $0.hasPrefix("=") }.flatMap { Int($0.dropFirst()) } }
}
