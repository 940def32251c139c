package import ApusConfiguration
package import ConfigurationReader

/// Parses Apus and Traefik container labels.
package struct ContainerLabelParser: Sendable {
    /// The listeners that accept container routes; the first is the default.
    let listenerNames: [String]
    private let tlsListeners: Set<String>
    private let exposesByDefault: Bool
    let findRegexError: @Sendable (String) -> String?
    let checkReferencedFile: @Sendable (ReferencedFile) -> [ReferencedFileDiagnostic]

    /// Creates a parser for the container labels of one Docker-compatible engine.
    ///
    /// - Parameters:
    ///   - listeners: The listeners that accept container routes; the first is the default.
    ///   - tlsListeners: The listeners that terminate TLS.
    ///   - exposesByDefault: Whether Traefik routers are served without `traefik.enable`.
    ///   - checkRegex: Returns the error in a PCRE2 regex, or nil if it is valid.
    ///   - checkFile: Validates a password hash from a label, and returns its problems.
    package init(
        listeners: [String],
        tlsListeners: Set<String> = [],
        exposesByDefault: Bool = false,
        checkRegex: @escaping @Sendable (String) -> String?,
        checkFile: @escaping @Sendable (ReferencedFile) -> [ReferencedFileDiagnostic] = { _ in [] }
    ) {
        (self.listenerNames, self.findRegexError, self.checkReferencedFile) = (listeners, checkRegex, checkFile)
        (self.tlsListeners, self.exposesByDefault) = (tlsListeners, exposesByDefault)
    }

    /// Returns the configuration fragments for all containers, and an error for each ignored label.
    package func configurationFragments(of containers: [Container]) -> (
        parts: [ConfigurationFragment], diagnostics: [DynamicConfigDiagnostic]
    ) {
        let middlewares = TraefikLabels.middlewares(of: containers)
        let isHidden: (Container) -> Bool = { !exposesByDefault && $0.lacksEnableLabel }
        var sites = ContainerReplicaGroup.groups(of: containers.filter { !isHidden($0) }).map {
            ContainerTranslator(of: $0, among: containers, middlewares, labelReader: self)
        }
        for listener in listenerNames {
            sites =
                TraefikRouteSorter(sites, listener: listener, usesTLS: tlsListeners.contains(listener))
                .routeAndPoolBuilders
        }
        let diagnostics: [DynamicConfigDiagnostic] =
            sites.flatMap(\.diagnostics)
            + ContainerReplicaGroup.groups(of: containers.filter(isHidden)).flatMap(\.hiddenRouterWarnings)
        var seen: Set<DynamicConfigDiagnostic> = []
        return (sites.compactMap(\.configurationFragment), diagnostics.filter { seen.insert($0).inserted })
    }
}
