/// Guesses from its name whether an unknown directive, filter or file controls access.
enum AccessControlNames {
    static let advice: String =
        "is unsupported and may control access: enforce it with forward_auth or in the backend, remove it, and import again"

    /// Stems that count anywhere in a name, as in `oauth2`.
    private static let stems: [Substring] = """
        auth jwt oidc openid saml ldap kerberos spnego shib login passw htaccess captcha apikey api_key
        deny denied forbid restrict protect secur firewall allowlist blocklist white black geoblock
        modsec naxsi coraza crowdsec wallarm datadome sigsci javascript wasm ruby python ext_proc dynamic_module
        """.split(whereSeparator: \.isWhitespace)
    /// Words that count only as a whole, because they are also part of unrelated words.
    private static let words: Set<Substring> = Set(
        """
        access accesskey acl acls allow allowed ban bans blocked blocker reject require permit rbac policy opa guard ipset
        pam gss krb sso cas radius otp totp mfa hmac signature signed token verify challenge csrf waf bot bots
        lua js njs perl php java golang script eval spoe
        """.split(whereSeparator: \.isWhitespace)
    )
    /// Phrases that only resemble access control: logging, CORS, the URI authority and others.
    private static let exceptions: [String] = [
        "access_log", "access_control_allow", "authority", "whitespace", "security_headers", "secure_random",
        "retry_policy", "hedge_policy", "store_access", "allowed_origins", "allow_encoded", "restrict_req_hdr_names",
    ]

    /// Whether a name suggests authentication, authorization, a firewall or a script.
    static func matches(_ name: String) -> Bool {
        let name: String = exceptions.reduce(name.lowercased().replacing("-", with: "_")) {
            $0.replacing($1, with: "_")
        }
        return stems.contains { name.contains($0) } || name.split { !$0.isLetter }.contains(where: words.contains)
    }

    /// The severity for a directive, filter or field that has no effect after the import, given its name.
    static func severity(ofIgnoring name: some StringProtocol) -> ImportDiagnostic.Severity {
        let limits: [String] = [
            "limit_req", "limit_conn", "ratelimit", "rate_limits", "connection_limit", "token_bucket",
        ]
        return limits.contains { name.contains($0) } ? .unprotected : .notImported
    }

    /// The rule for a name that no table lists: `denied` if it matches, and otherwise nil.
    static func rule(for name: String) -> DirectiveImportRule? { matches(name) ? .denied(advice) : nil }
}
