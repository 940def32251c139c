import Base
import ConfigurationReader
import Import

/// The access rules and rate limits of an Ingress.
struct IngressAccessRules {
    /// The client networks from `denylist-source-range`.
    var deniedNetworks: [Setting] = []
    /// The client networks from `allowlist-source-range`.
    ///
    /// Empty allows all clients.
    var allowedNetworks: [Setting] = []
    /// The route's authentication setting.
    var authSettings = Settings()
    /// Whether a client needs only an allowed IP address or valid credentials, rather than both.
    var allowsAddressOrCredentials = false
    var rateLimitSettings = Settings()

    /// Returns the routes for one Ingress path with the IP restrictions, authentication and rate limits applied.
    ///
    /// An ACME challenge path (`isACMEChallenge`) is exempt from authentication.
    func accessControlledRoutes(for targets: [Settings], match: Settings, isACMEChallenge: Bool) -> [Settings] {
        func denyRoute(of clients: Setting) -> Settings {
            IngressRouteBuilder.makeRoute(
                match: match,
                settings: ["match": ["client": clients], "respond": ["status": 403]]
            )
        }
        func protectedRoutes(with keys: Settings) -> [Settings] {
            targets.map { target in
                var route = target
                guard route["respond"] == nil else { return route }
                route.addMissingEntries(from: keys)
                route.addMissingEntries(from: rateLimitSettings)
                return route
            }
        }
        let auth = isACMEChallenge ? Settings() : authSettings
        let rejections = deniedNetworks.isEmpty ? [] : [denyRoute(of: .list(deniedNetworks))]
        guard !allowedNetworks.isEmpty else { return rejections + protectedRoutes(with: auth) }
        guard allowsAddressOrCredentials, !auth.isEmpty else {
            return rejections + [denyRoute(of: ["not": .list(allowedNetworks)])] + protectedRoutes(with: auth)
        }
        let known: Setting = ["match": ["client": .list(allowedNetworks)]]
        return rejections + protectedRoutes(with: known.settings) + protectedRoutes(with: auth)
    }
}

extension IngressRouteBuilder {
    /// Reads all access rules.
    ///
    /// One that cannot be applied disables the Ingress.
    func readAccessRules() -> IngressAccessRules {
        var access = IngressAccessRules()
        access.deniedNetworks = networks(inAnnotation: "denylist-source-range") + networks(inAnnotation: "block-cidrs")
        let isNew = annotations.valueIgnoringDefaults(forAnnotation: "allowlist-source-range") != nil
        access.allowedNetworks = networks(inAnnotation: isNew ? "allowlist-source-range" : "whitelist-source-range")
        access.allowsAddressOrCredentials = annotations["satisfy"] == "any"
        access.authSettings["basic_auth"] = basicAuthSetting
        access.authSettings["forward_auth"] = forwardAuthSetting
        if access.authSettings.entries.count > 1 {
            annotations.reportErrorAndDisableRoutes(
                "auth-type",
                "basic and external authentication cannot be combined; remove one"
            )
        }
        access.rateLimitSettings = rateLimitSettings
        for name in ["configuration-snippet", "server-snippet"] {
            guard annotations[name] != nil else { continue }
            guard let snippet = annotations.snippet(name) else {
                annotations.reportErrorAndDisableRoutes(
                    name,
                    "is not valid nginx syntax; correct or remove the snippet"
                )
                continue
            }
            guard snippet.restrictsAccess else { continue }
            let lost = snippet.unsupportedDirectives.joined(separator: ", ")
            annotations.reportErrorAndDisableRoutes(
                name,
                "contains \(lost), which may restrict access and is not applied; use annotations instead"
            )
        }
        if annotations["auth-snippet"].map(NginxSnippetTranslator.isRedundantAuthSnippet) == false {
            annotations.reportErrorAndDisableRoutes(
                "auth-snippet",
                "custom auth requests are not supported; remove the annotation"
            )
        }
        if let key = translationInputs.defaults.unsupportedAccessControlKey {
            annotations.reportErrorAndDisableRoutes(
                "configmap",
                "the key \(key) cannot be applied; ask the Apus operator to remove it from the ConfigMap"
            )
        }
        validateRewriteTarget()
        return access
    }

    private func networks(inAnnotation name: String) -> [Setting] {
        annotations.commaSeparatedValues(forAnnotation: name).compactMap { text in
            guard let network = Self.normalizedCIDR(text) else {
                annotations.reportErrorAndDisableRoutes(
                    name,
                    "\(text) is not an IP address or a CIDR such as 10.0.0.0/8; correct it"
                )
                return nil
            }
            return .text(network)
        }
    }

    /// A CIDR with its host bits cleared, or nil if it is invalid.
    private static func normalizedCIDR(_ text: String) -> String? {
        let parts = text.split(separator: "/", omittingEmptySubsequences: false)
        guard parts.count <= 2, let address = ScopedIPAddress(String(parts[0])), address.zoneID.isEmpty else {
            return nil
        }
        let bits = address.bytes.count * 8
        guard let length = parts.count == 2 ? Int(parts[1]) : bits, (0...bits).contains(length) else { return nil }
        let bytes = address.bytes.enumerated().map { $1 & ~(0xFF >> max(0, length - 8 * $0)) }
        return ScopedIPAddress(bytes: bytes).map { "\($0.text)/\(length)" }
    }

    /// Checks that a Secret is in the Ingress's namespace, and disables the Ingress if not.
    func checkSecretNamespace(_ secretName: String, annotation: String) -> Bool {
        let isOwn = !secretName.contains("/") || secretName.hasPrefix(managedIngress.namespace + "/")
        if !isOwn {
            annotations.reportErrorAndDisableRoutes(
                annotation,
                "names another namespace; copy the Secret into the Ingress's namespace"
            )
        }
        return isOwn
    }

    private var basicAuthSetting: Setting? {
        guard let type = annotations["auth-type"] else { return nil }
        guard type == "basic", let name = annotations["auth-secret"] else {
            annotations.reportErrorAndDisableRoutes(
                "auth-type",
                "must be 'basic', with a Secret in auth-secret; correct the annotations"
            )
            return nil
        }
        guard checkSecretNamespace(name, annotation: "auth-secret"), let secrets = translationInputs.secretsByName
        else {
            return nil
        }
        let text = { (key: String) in String(decoding: secrets[name]?[key] ?? [], as: UTF8.self) }
        var users = Settings()
        if annotations["auth-secret-type"] == "auth-map" {
            for user in secrets[name]?.dataKeys ?? [] { users[[user]] = .text(text(user).trimmed) }
        } else {
            for line in text("auth").split(whereSeparator: \.isNewline).prefix(1_001) where !line.hasPrefix("#") {
                let fields = line.split(separator: ":").map(\.trimmed)
                if fields.count > 1, users[[fields[0]]] == nil { users[[fields[0]]] = .text(fields[1]) }
            }
        }
        guard !users.isEmpty else {
            annotations.reportErrorAndDisableRoutes(
                "auth-secret",
                "the Secret is missing, or has no users in its 'auth' key; create the Secret with users"
            )
            return nil
        }
        var keys = Settings()
        keys["users"] = .mapping(users)
        keys["realm"] = annotations["auth-realm"].flatMap { $0.allSatisfy(\.isASCII) ? .text($0) : nil }
        return .mapping(keys)
    }

    /// The `forward_auth` setting from `auth-url`.
    private var forwardAuthSetting: Setting? {
        let isGlobal = managedIngress.authURL == nil
        let prefix = isGlobal ? "global-" : ""
        guard !isGlobal || annotations.bool(forAnnotation: "enable-global-auth") != false,
            let text = annotations[prefix + "auth-url"]
        else { return nil }
        guard let url = ServiceURL(text), !url.pathAndQuery.contains("$") else {
            annotations.reportErrorAndDisableRoutes(
                prefix + "auth-url",
                "must be a URL without variables in its path; correct it"
            )
            return nil
        }
        var keys = Settings()
        if let service = translationInputs.authServicePort {
            (pools["auth"], servicePortsByPool["auth"], keys["pool"]) = (.mapping(Settings()), service, "auth")
        } else {
            keys["pool"] = addPool("auth", at: url, isFromConfigMap: isGlobal)
            if servicePortsByPool["auth"] == nil { keys["host"] = .text(url.host) }
            if !isGlobal {
                checkAuthOrMirrorService(ofPool: "auth", annotation: "auth-url", consequence: "authentication fails")
            }
        }
        guard keys["pool"] != nil else {
            let remedy = "use a Service in this namespace, or ask the operator to add the host to external_hosts"
            annotations.reportErrorAndDisableRoutes(prefix + "auth-url", "points outside this namespace; \(remedy)")
            return nil
        }
        keys["path"] = .text(url.pathAndQuery)
        let copied = annotations.commaSeparatedValues(forAnnotation: prefix + "auth-response-headers")
        if !copied.isEmpty { keys["copy_headers"] = .list(copied.map(Setting.text)) }
        keys["login_url"] = annotations.parseAnnotation(
            prefix + "auth-signin",
            expecting: "a URL with no variable but $host before its query"
        ) {
            translateAuthSigninURL($0).map(Setting.text)
        }
        if keys["login_url"] != nil { (keys["login_for"], keys["return_to"]) = ("all", "url") }
        return .mapping(keys)
    }

    /// The login URL without the `rd` parameter, which Apus adds.
    private func translateAuthSigninURL(_ text: String) -> String? {
        guard let url = ServiceURL(text.hasPrefix("/") ? "https://$host" + text : text) else { return nil }
        let parts = (url.usesRequestHost ? url.pathAndQuery : text).split(separator: "?", maxSplits: 1)
        guard !parts[0].contains("$") else { return nil }
        var query = parts.dropFirst().flatMap { $0.split(separator: "&") }.map(String.init)
        if let name = annotations["auth-signin-redirect-param"], !query.contains(where: { $0.hasPrefix(name + "=") }) {
            query.append(name + "=$scheme://$http_host$request_uri")
        }
        query = query.compactMap(translateLoginQueryParameter)
        return parts[0] + (query.isEmpty ? "" : "?" + query.joined(separator: "&"))
    }

    /// Converts the variables in a query parameter of the login URL, or returns nil to omit the parameter.
    private func translateLoginQueryParameter(_ text: String) -> String? {
        guard !text.hasPrefix("rd=") else {
            if !text.contains("request_uri") {
                annotations.warn("auth-signin", "Apus sets the 'rd' parameter to the requested URL")
            }
            return nil
        }
        let variables: [Substring: String] = [
            "request_method": "${method}", "scheme": "${scheme}", "pass_access_scheme": "${scheme}", "host": "${host}",
            "http_host": "${authority}", "best_http_host": "${authority}", "request_uri": "${uri}",
            "escaped_request_uri": "${uri}",
        ]
        let variable = #/\$\{?(\w*)\}?/#
        guard text.matches(of: variable).allSatisfy({ variables[$0.1] != nil }) else {
            annotations.warn("auth-signin", "the parameter \(text) is omitted because it has an unsupported variable")
            return nil
        }
        return text.replacing(variable) { variables[$0.1] ?? "" }
    }

    private var rateLimitSettings: Settings {
        var limits = Settings()
        let except = networks(inAnnotation: "limit-whitelist") + networks(inAnnotation: "limit-allowlist")
        let rates = [("limit-rps", 1), ("limit-rpm", 60)].compactMap { name, period in
            annotations.integer(forAnnotation: name, in: 0...1_000_000).flatMap {
                $0 > 0 ? (count: $0, period: period) : nil
            }
        }
        if let rate = rates.min(by: { $0.count * $1.period < $1.count * $0.period }) {
            if rates.count > 1 {
                annotations.warn("limit-rpm", "cannot be combined with limit-rps; the lower rate applies")
            }
            // nginx admits one request more than its burst size.
            let burst =
                rate.count * (annotations.integer(forAnnotation: "limit-burst-multiplier", in: 1...1_000) ?? 5) + 1
            limits["rate_limit"] = [
                "requests": "\(rate.count)", "per": "\(rate.period)s", "burst": "\(min(burst, 1_000_000))",
            ]
        }
        if let count = annotations.integer(forAnnotation: "limit-connections", in: 0...1_000_000), count > 0 {
            limits["client_limit.connections"] = "\(count)"
        }
        for entry in limits.entries where !except.isEmpty { limits[[entry.key, "except"]] = .list(except) }
        if let global = globalRateLimit {
            if rates.isEmpty {
                limits["rate_limit"] = .mapping(global)
            } else {
                annotations.warn(
                    "global-rate-limit",
                    "has no effect: limit-rps and limit-rpm already apply cluster-wide",
                    losesProtection: true
                )
            }
        }
        return limits
    }

    /// The rate limit from the `global-rate-limit` annotations, which ingress-nginx counted in memcached.
    private var globalRateLimit: Settings? {
        guard let count = annotations.integer(forAnnotation: "global-rate-limit", in: 1...1_000_000) else { return nil }
        let window = annotations["global-rate-limit-window"]?.wholeMatch(of: #/[0-9]{1,5}[smh]/#)
        guard let window else {
            annotations.warn("global-rate-limit", "has no effect; set a global-rate-limit-window such as 1m")
            return nil
        }
        var limit = Settings()
        (limit["requests"], limit["per"]) = ("\(count)", .text(String(window.output)))
        limit["key"] = annotations.parseAnnotation(
            "global-rate-limit-key",
            expecting: "variables such as $http_x_api_key"
        ) {
            NginxSnippetTranslator.hashKeyTemplate($0).map(Setting.text)
        }
        let except = networks(inAnnotation: "global-rate-limit-ignored-cidrs")
        if !except.isEmpty { limit["except"] = .list(except) }
        return limit
    }
}
