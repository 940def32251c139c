/// Names of keys and values from earlier releases, which remain valid as aliases.
enum LegacyConfigurationNames {
    private static let currentNamesByAlias: [String: String] = [
        "authority": "acme_server",
        "failed_sign_ins": "failed_logins",
        "folder": "directory",
        "header_fields": "header_count",
        "sign_in": "login_url",
        "sign_in_for": "login_for",
        "signed_out": "post_logout_url",
        "trusted_fields": "trusted_headers",
    ]

    /// Returns the current name for an alias, and any other name unchanged.
    static func resolve(_ name: String) -> String { currentNamesByAlias[name] ?? name }
}
