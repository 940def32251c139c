extension ConfigurationValue {
    /// Whether this configuration key may be set by its origin: a file, label, Kubernetes object or rollout.
    var isKeyAllowed: Bool {
        let allowedKeys = sharedFragment == nil ? report.allowedKeys : AllowedConfigurationKeys.rollout
        return schemaPath.isEmpty || allowedKeys?.contains(schemaPath) != false
    }

    /// Reports an error if a label, Kubernetes object or rollout sets a configuration key that it may not use.
    func requireAllowedKey() {
        if !isKeyAllowed { fail(Self.restrictionMessage) }
    }

    /// Rejects a value that a tenant may not give to an otherwise allowed key, such as a Unix socket as a backend.
    func rejectInFragment() {
        if report.isFragment, isKeyAllowed { fail(Self.restrictionMessage) }
    }

    private static let restrictionMessage: String = "allowed only in the node's own file; remove it here"
}
