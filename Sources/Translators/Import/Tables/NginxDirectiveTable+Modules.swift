// Third-party nginx modules for which the name of a directive alone would give the wrong result.

extension NginxDirectiveTable {
    /// The directives that enable a module's access control.
    private static let moduleSwitches: Set<String> = [
        "auth_jwt_enabled", "app_protect_enable", "app_protect_dos_enable", "wallarm_mode", "testcookie",
        "SecRulesEnabled", "rules_enabled", "CheckRule", "check_rule", "internal_redirect", "ip_blocker",
        "js_challenge",
    ]

    /// The prefixes of definitions and options, which deny nobody until another directive enables their module.
    private static let moduleOptionPrefixes: [String] = [
        "auth_pam_", "auth_ldap_", "ldap_server", "auth_gss_", "auth_digest_", "auth_totp_file", "radius_server",
        "shib_request_", "oidc_provider", "accesskey_", "testcookie_", "app_protect_", "wallarm_", "waf_rule_path",
        "waf_zone", "DeniedUrl", "denied_url", "passenger_ruby", "passenger_python", "passenger_disable_security",
        "nchan_redis_", "upload_progress_", "set_hmac_",
    ]

    /// The prefixes of scripts that run outside requests or after the response.
    private static let passiveScriptPrefixes: [String] = [
        "init_by_lua", "init_worker_by_lua", "exit_worker_by_lua", "log_by_lua", "ssl_session_fetch_by_lua",
        "ssl_session_store_by_lua", "access_by_lua_no_postpone", "rewrite_by_lua_no_postpone", "mruby_init",
    ]

    /// The directives that run an application inside nginx, or reach one without HTTP.
    private static let applicationHandlers: Set<String> = [
        "passenger_enabled", "wsgi_pass", "ajp_pass", "cgi", "cgi_pass", "content_handler_name", "content_handler_code",
    ]

    /// The rule for a directive of one of these modules, or nil for any other directive.
    static func moduleRule(for name: String) -> DirectiveImportRule? {
        if moduleSwitches.contains(name) { return .denied(AccessControlNames.advice) }
        if applicationHandlers.contains(name) {
            return .broken("Apus runs no applications: keep this one in nginx on a separate port and proxy to it")
        }
        if passiveScriptPrefixes.contains(where: name.hasPrefix) { return .notImported(scriptingAdvice) }
        return moduleOptionPrefixes.contains(where: name.hasPrefix) ? .notImported("this module is not supported") : nil
    }
}

extension NginxDirective {
    /// Whether this is an unknown block with access rules, which may apply to the enclosing block.
    var hidesAccessRules: Bool {
        // The rules in `mail` and `rtmp` protect servers that are not imported.
        guard block != nil, !["mail", "rtmp"].contains(name), NginxDirectiveTable.rule(for: name) == nil else {
            return false
        }
        return descendants.contains {
            $0.returnsClientError || $0.name == "internal" || AccessControlNames.matches($0.name)
        }
    }
}
