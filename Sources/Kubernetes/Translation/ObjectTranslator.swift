import ApusConfiguration

/// Translates all objects: the Ingresses, and those of Gateway API where the configuration asks for that.
struct ObjectTranslator: Sendable {
    private var ingresses: IngressTranslator
    private var gateways: GatewayTranslator?

    init(_ source: KubernetesSource, checks: IngressController.Checks) {
        ingresses = IngressTranslator(source, checkRegex: checks.regex)
        gateways = GatewayTranslator(source, checks: checks)
    }

    /// `listeners`: Those of the file that get the routes of Ingresses.
    mutating func translate(_ objects: KnownObjects, for listeners: [IngressSite.Listener]) -> IngressTranslator.Outcome
    {
        var outcome = ingresses.translate(objects, for: listeners)
        gateways?.translate(objects, for: listeners, into: &outcome)
        return outcome
    }
}
