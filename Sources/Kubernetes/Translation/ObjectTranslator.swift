import ApusConfiguration

/// Translates Ingresses and, if enabled, Gateway API objects.
struct ObjectTranslator: Sendable {
    private var ingresses: IngressTranslator
    private var gateways: GatewayTranslator?
    private var ofGateways = Translation.Receipt()
    private var translation = Translation()
    /// Nil before the first translation.
    private var listeners: [IngressSite.Listener]?

    init(_ source: KubernetesSource, checks: IngressController.Checks) {
        ingresses = IngressTranslator(source, checkRegex: checks.regex)
        gateways = GatewayTranslator(source, checks: checks)
    }

    /// Returns the updated translation.
    ///
    /// `changes`: The changes since the last call. `listeners`: The configured listeners that serve Ingresses.
    mutating func translate(
        _ objects: KnownObjects,
        after changes: ObjectChanges,
        for listeners: [IngressSite.Listener]
    )
        -> Translation
    {
        var changes = changes
        if listeners != self.listeners { (changes.concernAll, self.listeners) = (true, listeners) }
        ingresses.translate(objects, after: changes, for: listeners, into: &translation)
        if changes.concernAll || changes.concernGateways, let outcome = gateways?.translate(objects, for: listeners) {
            translation.replace(&ofGateways, by: outcome.added, named: "gateways", rank: .gateways)
            translation.writes = outcome.writes
        }
        translation.finish()
        return translation
    }
}
