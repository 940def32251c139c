extension ConfigurationValue {
    /// Whether this configuration key may be set by its origin: a file, label, Kubernetes object or rollout.
    var isKeyAllowed: Bool {
        let allowedKeys = rolloutFiles == nil ? report.allowedKeys : AllowedConfigurationKeys.forRollouts
        return schemaPath.isEmpty || allowedKeys?.contains(schemaPath) != false
    }

    /// Reports an error if a label, Kubernetes object or rollout sets a configuration key that it may not use.
    func requireAllowedKey() {
        if !isKeyAllowed { reportError(Self.disallowedKeyMessage) }
    }

    /// Rejects a restricted value of an allowed key, such as a Unix socket as a backend, if it comes from a container
    /// label or Kubernetes object.
    func rejectIfFromDynamicSource() {
        if report.isForDynamicSource, isKeyAllowed { reportError(Self.disallowedKeyMessage) }
    }

    private static let disallowedKeyMessage: String = "allowed only in the node's own file; remove it here"
}
