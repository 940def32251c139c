import ApusConfiguration

/// The former names of renamed keys and values.
///
/// They are errors, except in a stored rollout: nodes store its files verbatim, and must still be able to serve them.
enum LegacyConfigurationNames {
    private static let currentNames: [String: String] = [
        "authority": "acme_server",
        "failed_sign_ins": "failed_logins",
        "folder": "directory",
        "header_fields": "header_count",
        "sign_in": "login_url",
        "sign_in_for": "login_for",
        "signed_out": "post_logout_url",
        "trusted_fields": "trusted_headers",
    ]

    /// Returns the current name for a former one, and any other name unchanged.
    static func resolve(_ name: String) -> String { currentNames[name] ?? name }
}

extension ValidationReport {
    /// Reports `name` if it is a former name, unless it is in a stored rollout.
    func rejectLegacyName(_ name: String, path: String, at location: SourceLocation) {
        if let rollout, location.fileIndex >= rollout.firstSource, !rollout.part.isProposed { return }
        let currentName: String = LegacyConfigurationNames.resolve(name)
        guard currentName != name else { return }
        addError("'\(name)' is now '\(currentName)'; rename it", path: path, at: location)
    }
}
