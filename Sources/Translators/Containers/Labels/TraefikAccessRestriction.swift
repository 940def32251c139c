import ApusConfiguration

/// An access restriction of a Traefik router, such as a `basicauth` middleware; equal values admit the same requests.
struct TraefikAccessRestriction: Equatable {
    private let optionKeyValuePairs: Set<String>
    /// The header and path changes made by earlier Traefik middlewares, or nil if they cannot affect this access check.
    private let precedingRequestChanges: RequestChangesBeforeForwardAuth?

    init(_ options: [TraefikLabels.Option], after changes: RequestChangesBeforeForwardAuth?) {
        self.optionKeyValuePairs = Set(options.map { "\($0.key)=\($0.value)" })
        self.precedingRequestChanges = changes
    }
}
