import ApusConfiguration

// Imports response settings: error pages, compression, and Location and cookie rewriting.

extension NginxImporter {
    /// A route's response settings.
    ///
    /// `rewritesHost`: Whether the backend receives a different Host than the client sent.
    func responseSettings(in scope: NginxScope, rewritesHost: Bool) -> Settings {
        var settings = errorPageSettings(in: scope)
        settings["compression"] = compressionSetting(in: scope)
        settings["rewrite_back"] = locationAndCookieRewrites(in: scope, rewritesHost: rewritesHost)
        return settings
    }

    // MARK: Errors

    /// Imports `error_page` and the backend statuses to intercept.
    ///
    /// `servesStaticFiles`: Skips fallback pages for missing files, which `files.try` handles.
    func errorPageSettings(in scope: NginxScope, servesStaticFiles: Bool = false) -> Settings {
        // A proxy generates these 5xx statuses itself, so an error page that covers all four is imported as the `5xx` page.
        let usual: Set = [500, 502, 503, 504]
        var settings = Settings()
        var statuses: [Int] = []
        for directive in scope.allDirectives("error_page") where !(servesStaticFiles && directive.isNotFoundFallback) {
            // With `auth_request`, the 401 page becomes the login URL.
            if directive.arguments.dropLast().contains("401"), scope.isOn("auth_request") { continue }
            var codes = directive.arguments.dropLast().compactMap(Int.init)
            guard !codes.isEmpty, codes.count == directive.arguments.count - 1, codes.allSatisfy({ 400...599 ~= $0 }),
                let path = errorPageFile(directive.arguments.last ?? "", in: scope)
            else {
                let advice =
                    "unsupported error page: set error_pages to files that end in .html, .json or .txt"
                diagnostics.add(.notImported, directive.text, at: directive.position, advice)
                continue
            }
            codes = statusesThatMayShow(directive, among: codes, in: scope)
            statuses += codes
            let isForAll = usual.isSubset(of: codes)
            for code in codes where !isForAll || code < 500 { settings[["error_pages", "\(code)"]] = .text(path) }
            if isForAll { settings["error_pages.5xx"] = .text(path) }
        }
        let intercepts = scope.isOn("proxy_intercept_errors") || scope.isOn("grpc_intercept_errors")
        if intercepts, !statuses.isEmpty {
            settings.append(statuses.map { .text("\($0)") }, to: ["intercept_errors"])
        }
        return settings
    }

    /// Omits and reports the statuses whose error page would reach clients that nginx does not let read it.
    private func statusesThatMayShow(_ errorPage: NginxDirective, among statuses: [Int], in scope: NginxScope) -> [Int]
    {
        let page: String = errorPage.arguments.last ?? ""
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
