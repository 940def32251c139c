import ConfigurationReader
import Import

/// Translates the annotations that modify requests and responses.
extension IngressRouteBuilder {
    /// The headers that ingress-nginx sends in addition to those that Apus sets automatically.
    private static let ingressNginxRequestHeaders: Setting = [
        "set": [
            "x-real-ip": "${client_ip}", "x-request-id": "${request_id}", "x-forwarded-scheme": "${scheme}",
            "x-scheme": "${scheme}",
        ],
        // Remove the `Proxy` request header, which CGI applications would read as `HTTP_PROXY` (the httpoxy vulnerability).
        "remove": ["proxy"],
    ]
    private static let defaultBodySizeLimit: Setting = ["body_size": "1MiB"]

    /// The settings shared by all of the Ingress's routes that proxy to a backend.
    func proxySettings() -> Settings {
        checkBackendProtocol()
        var route = Settings()
        let size = annotations.parseAnnotation(
            "proxy-body-size",
            expecting: "a size such as 8m, or 0",
            NginxSnippetTranslator.parseSize
        )
        route["limits"] = size.map { ["body_size": $0 == 0 ? "unlimited" : "\($0)B"] } ?? Self.defaultBodySizeLimit
        route["request_headers"] = Self.ingressNginxRequestHeaders
        if annotations["auth-type"] == "basic" { route.append(["authorization"], to: ["request_headers", "remove"]) }
        if let prefix = template(fromAnnotation: "x-forwarded-prefix", hasCaptureGroups: true) {
            route["request_headers.set.x-forwarded-prefix"] = prefix
        }
        addSnippetRequestHeaders(to: &route)
        route["rewrite.host"] = template(fromAnnotation: "upstream-vhost")
        route["cors"] = corsSetting
        if annotations.bool(forAnnotation: "enable-opentelemetry") == false { route["traces"] = "false" }
        route["intercept_errors"] = customHTTPErrorStatuses
        if annotations.bool(forAnnotation: "use-gzip") == true { route["compression"] = "true" }
        if let from = annotations["proxy-redirect-from"], let to = annotations["proxy-redirect-to"], to != "off" {
            addResponseHeaderRewrite(
                [from, to],
                settingKey: "locations",
                annotationName: "proxy-redirect-from",
                to: &route
            )
        }
        for (name, key) in [("proxy-cookie-path", "cookie_paths"), ("proxy-cookie-domain", "cookie_domains")] {
            guard let texts = annotations[name]?.split(separator: " "), texts != ["off"] else { continue }
            addResponseHeaderRewrite(texts.map(String.init), settingKey: key, annotationName: name, to: &route)
        }
        if let host = route["rewrite.host"], host != "${host}" { readUpstreamHostRewrite(into: &route) }
        if let text = annotations["mirror-target"] {
            let url = ServiceURL(text).flatMap {
                ["$request_uri", "/$request_uri"].contains($0.pathAndQuery) ? $0 : nil
            }
            route["mirror.pool"] = url.flatMap { addPool("mirror", at: $0) }
            checkAuthOrMirrorService(
                ofPool: "mirror",
                annotation: "mirror-target",
                consequence: "requests are not mirrored"
            )
            if route["mirror"] == nil {
                annotations.warn(
                    "mirror-target",
                    "is ignored; expected http://SERVICE.\(managedIngress.namespace).svc$request_uri"
                )
            }
        }
        return route
    }

    /// Reports that Apus removes the host of `upstream-vhost` from responses, or turns that off.
    private func readUpstreamHostRewrite(into route: inout Settings) {
        let isOff: Bool = annotations["proxy-redirect-from"] == "off"
        if isOff, route["rewrite_back"] == nil { return route["rewrite_back"] = "false" }
        let remedy: String =
            isOff
            ? "proxy-redirect-from: off cannot prevent that beside proxy-cookie-domain, proxy-cookie-path or proxy-redirect-to"
            : "to leave them unchanged, set proxy-redirect-from to \"off\""
        annotations.advise(
            "upstream-vhost",
            "unlike ingress-nginx, Apus also removes this host from redirects and cookie domains; \(remedy)"
        )
    }

    private var customHTTPErrorStatuses: Setting? {
        guard annotations.bool(forAnnotation: "disable-proxy-intercept-errors") != true else { return nil }
        return annotations.parseAnnotation("custom-http-errors", expecting: "comma-separated statuses from 400 to 599")
        { _ in
            let statuses = annotations.commaSeparatedValues(forAnnotation: "custom-http-errors")
            guard statuses.allSatisfy({ (400...599).contains(Int($0) ?? 0) }) else { return nil }
            if annotations["default-backend"] != nil {
                annotations.warn("custom-http-errors", "uses the error pages of Apus, not those of default-backend")
            }
            return .list(statuses.map(Setting.text))
        }
    }

    private func template(fromAnnotation name: String, hasCaptureGroups: Bool = false) -> Setting? {
        annotations.parseAnnotation(name, expecting: "text with only supported variables") {
            NginxSnippetTranslator.translateVariables(
                in: $0,
                hasCaptureGroups: hasCaptureGroups && managedIngress.enablesRegexPaths
            )
            .map(Setting.text)
        }
    }

    private func addResponseHeaderRewrite(
        _ fromAndTo: [String],
        settingKey: String,
        annotationName: String,
        to route: inout Settings
    ) {
        guard fromAndTo.count == 2, !fromAndTo[0].hasPrefix("~"), !fromAndTo.joined().contains("$") else {
            return annotations.warn(
                annotationName,
                "is ignored; expected two strings without regexes or variables",
                losesProtection: CookieFlags.areAdded(by: ([annotationName] + fromAndTo).joined(separator: " "))
            )
        }
        route[["rewrite_back", settingKey, fromAndTo[0]]] = .text(fromAndTo[1])
    }

    /// The rewrite settings for a path, from `rewrite-target`.
    func rewriteSettings(of path: ManagedIngress.Path) -> Settings {
        var route = Settings()
        guard let written = annotations["rewrite-target"], written != path.text else { return route }
        guard let target = NginxSnippetTranslator.translateVariables(in: written, hasCaptureGroups: true) else {
            return route
        }
        let parts = target.split(separator: "?", maxSplits: 1, omittingEmptySubsequences: false).map(String.init)
        route["rewrite.path"] = .text(parts[0].hasPrefix("/") || parts[0].hasPrefix("${") ? parts[0] : "/" + parts[0])
        // nginx appends the client's query, unless the target ends with a question mark.
        if parts.count == 2 {
            let isWhole = parts[1].isEmpty || parts[1].hasSuffix("?")
            route["rewrite.query"] = .text(isWhole ? String(parts[1].dropLast()) : parts[1] + "&${query}")
        }
        return route
    }

    /// Disables the routes if `rewrite-target` is unsupported, because ignoring it could expose backend paths.
    func validateRewriteTarget() {
        guard let target = annotations["rewrite-target"],
            NginxSnippetTranslator.translateVariables(in: target, hasCaptureGroups: true) == nil
        else {
            return
        }
        annotations.reportErrorAndDisableRoutes("rewrite-target", "has an unsupported variable; use $1 to $9")
    }

    /// The redirect that the Ingress's annotations apply to every request, or nil if there is none.
    var redirectSettings: Settings? {
        for (name, usual) in [("temporal-redirect", 302), ("permanent-redirect", 301), ("rewrite-target", 302)] {
            guard let target = annotations[name], name != "rewrite-target" || target.contains("://") else { continue }
            let code: Int? = annotations.integer(forAnnotation: "\(name)-code", in: 300...308)
            if var keys = NginxSnippetTranslator.redirectAction(
                to: target,
                status: code ?? usual,
                hasCaptureGroups: managedIngress.enablesRegexPaths
            ) {
                if code == nil, usual == 301 { keys = self.redirectWithQuery(to: target, replacing: keys) ?? keys }
                // The default status is 301 too, but keeps the method.
                if code == nil, keys["redirect.status"] == "301" { keys["redirect.status"] = nil }
                return keys
            }
            annotations.reportError(name, "has an unsupported variable, so the routes return 503")
            return Self.unavailableResponse.settings
        }
        return nil
    }

    /// Turns the fixed response for a URL with a query into a `redirect`, if that can express the URL.
    private func redirectWithQuery(to target: String, replacing response: Settings) -> Settings? {
        guard let location = response["respond.headers.location"]?.text, let mark = location.firstIndex(of: "?"),
            var keys = NginxSnippetTranslator.redirectAction(
                to: String(target.prefix { $0 != "?" }),
                status: 301,
                hasCaptureGroups: managedIngress.enablesRegexPaths
            ), keys["redirect.strip_query"] != nil
        else { return nil }
        let query: Substring = location[mark...].dropFirst()
        guard query.first != "?", !query.contains("#"), query.utf8.allSatisfy({ (0x21...0x7E).contains($0) }) else {
            return nil
        }
        keys["redirect.strip_query"] = nil
        keys["redirect.query"] = .text(String(query))
        return keys
    }

    // MARK: Responses

    /// The `response_headers` for plaintext and TLS listeners.
    func responseHeaders() -> (plain: Setting?, secure: Setting?) {
        var headers = Settings()
        for name in ["configuration-snippet", "server-snippet"] {
            guard let snippet = annotations.snippet(name) else { continue }
            headers.addMissingEntries(from: snippet.responseHeaders)
            if !snippet.unsupportedDirectives.isEmpty, !snippet.restrictsAccess {
                annotations.warn(
                    name,
                    "ignores unsupported directives: \(snippet.unsupportedDirectives.joined(separator: ", "))",
                    losesProtection: snippet.losesProtection
                )
            }
        }
        let removed =
            (headers["remove"]?.elements.compactMap(\.text) ?? [])
            + annotations.commaSeparatedValues(forAnnotation: "hide-headers")
        headers["remove"] = nil
        // Turn a `remove` and an `add` of the same header into a `set`, which replaces the backend's value.
        for name in Set(removed.map { $0.lowercased() }).sorted() where headers[["set", name]] == nil {
            if let value = headers[["add", name]] {
                (headers[["set", name]], headers[["add", name]]) = (value, nil)
            } else {
                headers.append([.text(name)], to: ["remove"])
            }
        }
        var secure = headers
        let name = "strict-transport-security"
        if annotations.bool(forAnnotation: "hsts") != false, headers[["set", name]] == nil,
            headers[["add", name]] == nil,
            headers["remove"]?.elements.contains(.text(name)) != true
        {
            let age = annotations.integer(forAnnotation: "hsts-max-age", in: 0...1 << 40) ?? 31_536_000
            let below = annotations.bool(forAnnotation: "hsts-include-subdomains") == false ? "" : "; includeSubDomains"
            secure[["set", name]] =
                "max-age=\(age)\(below)\(annotations.bool(forAnnotation: "hsts-preload") == true ? "; preload" : "")"
        }
        return (headers.isEmpty ? nil : .mapping(headers), secure.isEmpty ? nil : .mapping(secure))
    }

    private var corsSetting: Setting? {
        guard annotations.bool(forAnnotation: "enable-cors") == true else { return nil }
        var cors = Settings()
        func add(_ key: String, _ name: String, otherwise usual: [String] = []) {
            let named = annotations.commaSeparatedValues(forAnnotation: name)
            let names = named.isEmpty ? usual : named
            if !names.isEmpty, !names.contains("*") { cors[key] = .list(names.map(Setting.text)) }
        }
        add("origins", "cors-allow-origin")
        // Browsers reject credentialed CORS responses if the allowed origin is `*`.
        if cors["origins"] == nil {
            cors["origins"] = "*"
        } else if annotations.bool(forAnnotation: "cors-allow-credentials") != false {
            cors["credentials"] = "true"
        }
        add("methods", "cors-allow-methods", otherwise: ["GET", "PUT", "POST", "DELETE", "PATCH", "OPTIONS"])
        let usual = [
            "DNT", "Keep-Alive", "User-Agent", "X-Requested-With", "If-Modified-Since", "Cache-Control", "Content-Type",
            "Range", "Authorization",
        ]
        add("headers", "cors-allow-headers", otherwise: usual)
        add("expose_headers", "cors-expose-headers")
        // Capping the age at a week is harmless, because no browser caches a preflight response for more than a day.
        cors["max_age"] =
            "\(min(annotations.integer(forAnnotation: "cors-max-age", in: 0...1 << 31) ?? .max, 7 * 86_400))s"
        return .mapping(cors)
    }
}
