import Base
import ConfigurationReader

// Imports the nginx authentication directives, such as `auth_basic` and `auth_request`.

extension NginxImporter {
    /// An Apus authentication setting, or the directive that could not be translated.
    enum AuthTranslation {
        case key(String, Setting)
        case unusable(NginxDirective, advice: String)
    }

    /// Adds the scope's authentication, if any, to the steps.
    func requiringAuth(_ steps: [RoutingTreeNode], in scope: NginxScope) -> [RoutingTreeNode] {
        guard case .key(let key, let value)? = authentication(in: scope) else { return steps }
        let authenticated = requiringAuth(steps, settingName: key, value: value)
        // With `satisfy any`, clients with an allowed IP address skip authentication.
        return allowsAddressOrCredentials(in: scope)
            ? [.group(clientAllowedCondition(in: scope), steps), .group(.constant(true), authenticated)] : authenticated
    }

    private func requiringAuth(_ steps: [RoutingTreeNode], settingName: String, value: Setting) -> [RoutingTreeNode] {
        steps.map { step in
            switch step {
            case .group(let when, let inner):
                return .group(when, requiringAuth(inner, settingName: settingName, value: value))
            case .route(let when, var route):
                if !route.deniesRequests, route.actionSettings["redirect"] == nil, route.settings[settingName] == nil {
                    route.settings[settingName] = value
                }
                return .route(when, route)
            }
        }
    }

    /// Whether `satisfy any` applies, so that a client needs only an allowed IP address or valid credentials.
    func allowsAddressOrCredentials(in scope: NginxScope) -> Bool {
        guard scope.satisfiesAny, case .key? = authentication(in: scope) else {
            return false
        }
        return !scope.addressRules.isEmpty
    }

    /// The scope's authentication, or nil if it requires none.
    func authentication(in scope: NginxScope) -> AuthTranslation? {
        func enabledDirective(_ name: String) -> NginxDirective? {
            scope.lastDirective(name).flatMap { $0.firstArgument == "off" ? nil : $0 }
        }
        let (password, service, token) = (
            enabledDirective("auth_basic"), enabledDirective("auth_request"), enabledDirective("auth_jwt")
        )
        guard let directive = password ?? service ?? token else { return nil }
        let all = [password, service, token].compactMap { $0 }
        if all.count > 1 {
            return .unusable(all[1], advice: "a route supports only one of basic_auth, forward_auth and jwt")
        }
        return password.map { basicAuth($0, in: scope) } ?? service.map { self.forwardAuth($0, in: scope) }
            ?? jwtAuth(directive, in: scope)
    }

    private func basicAuth(_ directive: NginxDirective, in scope: NginxScope) -> AuthTranslation {
        guard let file = scope.lastDirective("auth_basic_user_file")?.firstArgument, !file.isEmpty, !file.contains("$")
        else {
            return .unusable(directive, advice: "set basic_auth.users_file")
        }
        var settings = Settings()
        settings["users_file"] = .text(resolvePath(file))
        if !directive.firstArgument.contains("$") { settings["realm"] = .text(directive.firstArgument) }
        settings["user_header"] = remoteUserHeaderName(in: scope).map { .text($0) }
        return .key("basic_auth", .mapping(settings))
    }

    /// Translates `auth_jwt` with a JWKS file or URL.
    private func jwtAuth(_ directive: NginxDirective, in scope: NginxScope) -> AuthTranslation {
        var settings = Settings()
        if let file = scope.lastDirective("auth_jwt_key_file")?.firstArgument, !file.contains("$") {
            settings["jwks_file"] = .text(resolvePath(file))
        } else if let request = scope.lastDirective("auth_jwt_key_request")?.firstArgument,
            let pass = scope.definitions("location").last(where: {
                $0.arguments.last == request
            })?
            .block?
            .last(where: { $0.name == "proxy_pass" }), !pass.firstArgument.contains("$")
        {
            settings["jwks_url"] = .text(pass.firstArgument)
        } else {
            return .unusable(directive, advice: "no usable signing keys: set jwt.jwks_file or jwt.jwks_url")
        }
        settings["any_audience"] = "true"
        settings["leeway"] = scope.lastDirective("auth_jwt_leeway").flatMap {
            DirectiveValueConverter.nginxDuration.convert($0.arguments)
        }
        if let token = directive.arguments.last(where: { $0.hasPrefix("token=") })?.dropFirst(6) {
            switch NginxBuiltinVariables.conditionSubject(forVariable: token.filter { !"${}".contains($0) }) {
            case .cookie(let name): settings["cookie"] = .text(name)
            case .query(let name): settings["query"] = .text(name)
            default: return .unusable(directive, advice: "Apus reads a JWT from Authorization, a cookie or the query")
            }
        }
        // Import the `proxy_set_header` directives that pass JWT claims to backends.
        for header in scope.allDirectives("proxy_set_header") where header.arguments.count == 2 {
            guard let name = header.arguments[1].wholeMatch(of: compiledOnce(#/\$\{?jwt_claim_(\w+)\}?/#))?.output.1
            else { continue }
            settings[["claim_headers", header.firstArgument]] = .text(String(name))
        }
        return .key("jwt", .mapping(settings))
    }

    private func forwardAuth(_ directive: NginxDirective, in scope: NginxScope) -> AuthTranslation {
        let locations = scope.definitions("location")
        let exact = locations.last { $0.arguments.last == directive.firstArgument }
        let location = exact ?? scope.location(for: directive.firstArgument)?.directive
        // The auth location may delegate to a named location through `try_files`, so look for `proxy_pass` there too.
        let name = location?.block?.last { $0.name == "try_files" }?.arguments.last
        let next = name.flatMap { name in locations.last { $0.firstArgument == name } }
        let block: [NginxDirective] = (location?.block ?? []) + (next?.block ?? [])
        guard
            let pass = (location?.block ?? []).last(where: { $0.name == "proxy_pass" })
                ?? (next?.block ?? []).last(where: { $0.name == "proxy_pass" }), exact != nil || !proxyPassHasURI(pass),
            let target = NginxProxyPassTarget(pass.firstArgument, isGRPC: false), target.path?.contains("$") != true,
            untranslatableAccessDirective(in: NginxScope(enclosingBlocks: [block])) == nil,
            let pool = findOrCreatePool(for: target, in: scope.serverScope.entering(block))
        else {
            return .unusable(directive, advice: "unsupported auth location: set forward_auth.pool to the auth service")
        }
        pass.receipt.consume()
        reportAuthRequestHeaders(in: block)
        var settings = Settings()
        settings["pool"] = .text(pool)
        settings["path"] = .text(target.path ?? directive.firstArgument)
        let headers = scope.allDirectives("auth_request_set").compactMap {
            NginxVariableTranslator.authResponseHeader(readBy: $0).map { Setting.text($0) }
        }
        if !headers.isEmpty { settings["copy_headers"] = .list(headers) }
        settings["login_url"] = authRequestLoginURL(in: scope, locations: locations).map { .text($0) }
        return .key("forward_auth", .mapping(settings))
    }

    /// Reports the headers that nginx set for the auth service, other than those that Apus sends too.
    private func reportAuthRequestHeaders(in block: [NginxDirective]) {
        let sent =
            compiledOnce(
                #/host|connection|content-length|x-real-ip|x-(forwarded|original)-(for|proto|host|port|method|ur[il])/#
            )
        for header in block where header.name == "proxy_set_header" {
            header.receipt.consume()
            guard header.firstArgument.lowercased().wholeMatch(of: sent) == nil else { continue }
            let advice = "Apus cannot set this header for the auth service: pass its value in forward_auth.path"
            diagnostics.add(.notImported, header.text, at: header.position, advice)
        }
    }

    /// Whether a `proxy_pass` has a URI, which replaces the matched part of the path.
    private func proxyPassHasURI(_ pass: NginxDirective) -> Bool {
        !(NginxProxyPassTarget(pass.firstArgument, isGRPC: false)?.path ?? "").isEmpty
    }

    /// Returns the login URL for clients that the auth service rejects with 401.
    ///
    /// It is the target of `error_page 401` or, if that is a named location, of the location's `return` directive.
    private func authRequestLoginURL(in scope: NginxScope, locations: [NginxDirective]) -> String? {
        guard let page = scope.allDirectives("error_page").last(where: { $0.arguments.contains("401") })?.arguments.last
        else {
            return nil
        }
        let named = locations.last { $0.arguments.last == page }?.block?.last { $0.name == "return" }?.arguments.last
        let target = (page.hasPrefix("@") ? named ?? "" : page).prefix { $0 != "?" }
        let isURL = ["/", "http://", "https://"].contains { target.hasPrefix($0) }
        return isURL && !target.contains("$") ? String(target) : nil
    }
}
