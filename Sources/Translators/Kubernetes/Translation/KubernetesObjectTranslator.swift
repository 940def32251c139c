import ApusConfiguration

/// Translates Ingresses and, if enabled, Gateway API objects.
struct KubernetesObjectTranslator: Sendable {
    private var ingressTranslator: IngressTranslator
    private var gatewayTranslator: GatewayTranslator?
    private var gatewayFragmentsAndPorts = TranslatedKubernetesConfig.AddedFragmentsAndPorts()
    private var translation = TranslatedKubernetesConfig()
    /// The listeners used for the previous translation, or nil before the first one.
    private var previousListeners: [IngressRouteBuilder.Listener]?
    /// The Unix second of the last check for expired certificates, CRLs and host reservations.
    private var lastValidityCheckTime: Int?

    init(_ source: KubernetesSourceSettings, checks: IngressController.Validators) {
        ingressTranslator = IngressTranslator(source, checkRegex: checks.checkRegex)
        ingressTranslator.certificateHostnames = checks.certificateHostnames
        ingressTranslator.nextCRLExpiry = checks.nextCRLExpiry
        ingressTranslator.nextValidityChange = checks.nextValidityChange
        gatewayTranslator = GatewayTranslator(source, validators: checks)
    }

    /// Returns the updated translation.
    ///
    /// `changes`: The changes since the last call. `listeners`: The configured listeners that serve Ingresses.
    mutating func translate(
        _ objects: KubernetesObjects,
        after changes: KubernetesObjectChanges,
        for listeners: [IngressRouteBuilder.Listener]
    )
        -> TranslatedKubernetesConfig
    {
        var changes = changes
        if listeners != self.previousListeners {
            (changes.requiresFullTranslation, self.previousListeners) = (true, listeners)
        }
        ingressTranslator.translate(objects, after: changes, for: listeners, into: &translation)
        if changes.requiresFullTranslation || changes.affectsGateways,
            let outcome = gatewayTranslator?.translate(objects, for: listeners)
        {
            translation.replaceFragmentsAndPorts(
                &gatewayFragmentsAndPorts,
                with: outcome.config,
                originName: "gateways",
                diagnosticOrder: .gateways
            )
            translation.pendingAPIWrites = outcome.pendingAPIWrites
        }
        translation.sortDiagnostics()
        return translation
    }

    var hostReservations: [String: HostReservation] { ingressTranslator.hostReservations }

    /// Adopts the host reservations of another node or an earlier process.
    mutating func adopt(
        _ reservations: [String: HostReservation],
        at now: Int,
        _ changes: inout KubernetesObjectChanges
    ) {
        if ingressTranslator.updateHostOwners(at: now, adopting: reservations) { changes.affectsHostOwners = true }
    }

    /// Marks objects as changed if a certificate, CRL or host reservation has expired or become valid since translation.
    ///
    /// `now` is in Unix seconds. Further calls within the same second do nothing.
    mutating func advanceTime(to now: Int, _ changes: inout KubernetesObjectChanges) {
        guard now != lastValidityCheckTime else { return }
        lastValidityCheckTime = now
        if ingressTranslator.updateHostOwners(at: now, adopting: nil) { changes.affectsHostOwners = true }
        ingressTranslator.addCertificateValidityChanges(at: now, to: &changes)
        gatewayTranslator?.addCertificateValidityChanges(at: now, to: &changes)
    }
}
