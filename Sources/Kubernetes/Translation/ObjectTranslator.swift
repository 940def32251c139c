import ApusConfiguration

/// Translates Ingresses and, if enabled, Gateway API objects.
struct ObjectTranslator: Sendable {
    private var ingresses: IngressTranslator
    private var gateways: GatewayTranslator?
    private var gatewayReceipt = KubernetesTranslation.Receipt()
    private var translation = KubernetesTranslation()
    /// Nil before the first translation.
    private var listeners: [IngressRouteBuilder.Listener]?

    init(_ source: KubernetesSource, checks: IngressController.Validators) {
        ingresses = IngressTranslator(source, checkRegex: checks.regex)
        gateways = GatewayTranslator(source, checks: checks)
    }

    /// Returns the updated translation.
    ///
    /// `changes`: The changes since the last call. `listeners`: The configured listeners that serve Ingresses.
    mutating func translate(
        _ objects: KubernetesObjects,
        after changes: ObjectChanges,
        for listeners: [IngressRouteBuilder.Listener]
    )
        -> KubernetesTranslation
    {
        var changes = changes
        if listeners != self.listeners { (changes.affectsAll, self.listeners) = (true, listeners) }
        ingresses.translate(objects, after: changes, for: listeners, into: &translation)
        if changes.affectsAll || changes.affectsGateways, let outcome = gateways?.translate(objects, for: listeners) {
            translation.replace(&gatewayReceipt, by: outcome.added, named: "gateways", rank: .gateways)
            translation.writes = outcome.writes
        }
        translation.finish()
        return translation
    }
}
