import ApusConfiguration
import ConfigurationReader

/// Translates Gateways and their routes into configuration fragments and statuses.
///
/// Routes are cached and translated again only when their inputs change.
struct GatewayTranslator: Sendable {
    struct TranslationResult {
        var config = TranslatedObjectConfig()
        /// The pending writes of Gateway API statuses and Gateway Services to the Kubernetes API server.
        var pendingAPIWrites: [any PendingAPIWrite] = []
    }

    /// The cached Apus configuration for one Gateway API route.
    ///
    /// It is a class so that it is not copied when the cache is rebuilt.
    private final class CachedRouteTranslation: Sendable {
        let route: ResolvedGatewayRoute
        let translation: GatewayRouteBuilder.TranslatedRoute

        init(_ route: ResolvedGatewayRoute, _ translation: GatewayRouteBuilder.TranslatedRoute) {
            (self.route, self.translation) = (route, translation)
        }
    }

    /// The `supportedFeatures` of the GatewayClass status, in alphabetical order.
    private static let supportedFeatureNames = [
        "BackendTLSPolicy", "BackendTLSPolicySANValidation", "GRPCRoute", "Gateway", "GatewayBackendClientCertificate",
        "GatewayFrontendClientCertificateValidation", "GatewayHTTPListenerIsolation", "GatewayPort8080", "HTTPRoute",
        "HTTPRoute303RedirectStatusCode", "HTTPRoute307RedirectStatusCode", "HTTPRoute308RedirectStatusCode",
        "HTTPRouteBackendProtocolH2C", "HTTPRouteBackendProtocolWebSocket", "HTTPRouteBackendRequestHeaderModification",
        "HTTPRouteBackendTimeout",
        "HTTPRouteDestinationPortMatching", "HTTPRouteHostRewrite", "HTTPRouteMethodMatching", "HTTPRouteParentRefPort",
        "HTTPRoutePathRedirect", "HTTPRoutePathRewrite", "HTTPRoutePortRedirect", "HTTPRouteQueryParamMatching",
        "HTTPRouteRequestMirror", "HTTPRouteRequestPercentageMirror", "HTTPRouteRequestTimeout",
        "HTTPRouteResponseHeaderModification", "HTTPRouteSchemeRedirect", "ReferenceGrant", "TCPRoute", "TLSRoute",
        "TLSRouteModeTerminate", "UDPRoute",
    ]

    private let sourceSettings: KubernetesSourceSettings
    private let settings: GatewaySettings
    private let validators: IngressController.Validators
    /// The cached translation of each route, keyed by kind and name, such as `httproute shop/web`.
    private var translationsByRouteID: [String: CachedRouteTranslation] = [:]
    private var tlsValidationCache = TLSReferenceResolver.ValidationCache()
    /// For each listener certificate, the last Unix second before it next changes validity (becomes valid or expires).
    ///
    /// The times are cached because parsing a certificate is slow.
    private var certificateRevalidationTimes: [InMemoryCertificate: Int] = [:]

    /// Returns nil if Gateway API is disabled.
    init?(_ source: KubernetesSourceSettings, validators: IngressController.Validators) {
        guard let settings = source.gateways else { return nil }
        (self.sourceSettings, self.settings, self.validators) = (source, settings, validators)
    }

    /// Translates all Gateway API objects.
    ///
    /// `listeners` are the configured listeners that serve Ingresses.
    mutating func translate(_ objects: KubernetesObjects, for listeners: [IngressRouteBuilder.Listener])
        -> TranslationResult
    {
        var outcome = TranslationResult()
        let resolver = TLSReferenceResolver(objects, validators: validators, previousCache: tlsValidationCache)
        defer { tlsValidationCache = resolver.cache }
        let classes = objects.gatewayClasses.filter { $0.value.spec.controllerName == settings.controllerName }
        for own in classes.values.sorted(by: { $0.metadata.name < $1.metadata.name }) {
            let status = GatewayClassStatus(
                conditions: [
                    StatusCondition("Accepted", unless: own.spec.rejectionError),
                    CRDSummary.supportedVersionCondition(in: objects),
                ],
                supportedFeatures: Self.supportedFeatureNames.map { .init(name: $0) }
            )
            outcome.pendingAPIWrites.append(
                PendingStatusUpdate<GatewayClass>(status, of: own.metadata, by: settings.controllerName)
            )
        }
        var services = GatewayServiceReconciler(settings, in: objects)
        let gateways = self.managedGateways(of: classes, resolver: resolver, templates: listeners)
        for gateway in gateways { gateway.allocatePorts(from: &services) }
        // Keep the Service of a Gateway that is invalid or whose GatewayClass is missing, so that the Gateway does not lose its address.
        let kept = objects.gateways.values.filter { gateway in
            classes[gateway.spec.gatewayClassName] != nil
                || objects.gatewayClasses[gateway.spec.gatewayClassName] == nil
        }
        services.queueServiceDeletions(exceptFor: kept.map(\.metadata))
        let byKey = Dictionary(gateways.map { ($0.object.metadata.namespacedName, $0) }) { first, _ in first }
        translateRoutes(resolver, for: byKey, into: &outcome)
        outcome.pendingAPIWrites += listenerSetRejections(in: objects, for: byKey)
        outcome.config.fragments += makeConfigurationFragments(for: gateways)
        for gateway in gateways {
            outcome.config.diagnostics += gateway.diagnostics
            outcome.pendingAPIWrites.append(
                PendingStatusUpdate<Gateway>(gateway.status, of: gateway.object.metadata, by: settings.controllerName)
            )
        }
        outcome.pendingAPIWrites += services.pendingWrites
        return outcome
    }

    /// Marks the Gateways as changed if a listener certificate has expired or become valid since they were translated.
    mutating func addCertificateValidityChanges(at now: Int, to changes: inout KubernetesObjectChanges) {
        guard certificateRevalidationTimes.values.contains(where: { $0 < now }) else { return }
        certificateRevalidationTimes = certificateRevalidationTimes.filter { $0.value >= now }
        changes.affectsGateways = true
    }

    // MARK: Gateways

    /// Returns the Gateways' configuration fragments, and records when each listener certificate expires or becomes valid.
    private mutating func makeConfigurationFragments(for gateways: [ManagedGateway]) -> [ConfigurationFragment] {
        var fragments: [ConfigurationFragment] = []
        var times: [InMemoryCertificate: Int] = [:]
        for gateway in gateways {
            var fragment = gateway.configurationFragment
            let certificates: [InMemoryCertificate] = fragment.dynamicListeners.flatMap(\.certificates)
            for certificate in certificates {
                times[certificate] =
                    certificateRevalidationTimes[certificate] ?? validators.nextValidityChange(certificate)
            }
            fragment.certificateRevalidationTime = certificates.compactMap { times[$0] }.min()
            fragments.append(fragment)
        }
        certificateRevalidationTimes = times
        return fragments
    }

    /// The Gateways to serve, oldest first.
    private func managedGateways(
        of classes: [String: GatewayObject<GatewayClass>],
        resolver: TLSReferenceResolver,
        templates: [IngressRouteBuilder.Listener]
    ) -> [ManagedGateway] {
        let objects = resolver.objects
        var gateways: [ManagedGateway] = []
        for object in objects.gateways.values.sorted(by: { $0.metadata.creationSortKey < $1.metadata.creationSortKey })
        {
            guard let own = classes[object.spec.gatewayClassName],
                sourceSettings.serves(namespace: object.metadata.effectiveNamespace, in: objects)
            else { continue }
            let rejection = own.spec.rejectionError ?? object.spec.rejectionError(under: settings)
            gateways.append(ManagedGateway(object, rejection: rejection, templates: templates, resolver: resolver))
        }
        return gateways
    }

    private func listenerSetRejections(in objects: KubernetesObjects, for gateways: [String: ManagedGateway])
        -> [any PendingAPIWrite]
    {
        let error = GatewayError("NotAllowed", "Apus does not support ListenerSets; move the listeners to the Gateway")
        let status = GatewayStatus(conditions: ["Accepted", "Programmed"].map { StatusCondition($0, unless: error) })
        return objects.listenerSets.values
            .filter {
                gateways[$0.spec.parentRef.namespacedName(defaultNamespace: $0.metadata.effectiveNamespace)] != nil
            }
            .map { PendingStatusUpdate<ListenerSet>(status, of: $0.metadata, by: settings.controllerName) }
    }

    // MARK: Routes

    /// A Gateway API route of any kind, with its current status.
    private struct RouteWithStatus {
        var route: ResolvedGatewayRoute
        var status: RouteStatus?
        var makeWrite: (RouteStatus) -> any PendingAPIWrite
    }

    private func routesWithStatus<Kind>(_ routes: [String: GatewayObject<Kind>]) -> [RouteWithStatus]
    where Kind.Spec == RouteSpec, Kind.Status == RouteStatus {
        routes.values.map { [controller = settings.controllerName] object in
            RouteWithStatus(route: ResolvedGatewayRoute(object), status: object.status) {
                PendingStatusUpdate<Kind>($0, of: object.metadata, by: controller)
            }
        }
    }

    private mutating func translateRoutes(
        _ resolver: TLSReferenceResolver,
        for gateways: [String: ManagedGateway],
        into outcome: inout TranslationResult
    ) {
        let remembered = translationsByRouteID
        translationsByRouteID = Dictionary(minimumCapacity: remembered.count)
        let objects = resolver.objects
        var policies = BackendTLSPolicyIndex(resolver)
        let all = [
            routesWithStatus(objects.httpRoutes), routesWithStatus(objects.grpcRoutes),
            routesWithStatus(objects.tlsRoutes),
            routesWithStatus(objects.tcpRoutes), routesWithStatus(objects.udpRoutes),
        ].flatMap(\.self)
        let ages = all.map {
            ($0.route.metadata.creationTimestamp ?? "", $0.route.metadata.namespacedName, $0.route.kind)
        }
        for index in all.indices.sorted(by: { ages[$0] < ages[$1] }) {
            var route = all[index].route
            guard sourceSettings.serves(namespace: route.metadata.effectiveNamespace, in: objects) else { continue }
            let parents = Self.attach(&route, to: gateways, in: objects)
            var status = RouteStatus(parents: [])
            if !parents.isEmpty {
                route.resolveBackends(in: objects, by: resolver.grants, policies: policies)
                for parent in parents where parent.rejection == nil {
                    policies.recordAncestor(parent.gateway.object.metadata, of: route)
                }
                let translated =
                    remembered[route.kindAndNamespacedName].flatMap { $0.route == route ? $0 : nil }
                    ?? CachedRouteTranslation(
                        route,
                        GatewayRouteBuilder(route, checkRegex: validators.checkRegex).translate()
                    )
                translationsByRouteID[route.kindAndNamespacedName] = translated
                status.parents = addRouteReturningParentStatuses(translated, parents: parents, to: &outcome)
            } else if all[index].status?.parents.contains(where: { $0.controllerName == settings.controllerName })
                != true
            {
                continue
            }
            outcome.pendingAPIWrites.append(all[index].makeWrite(status))
        }
        policies.reportStatuses(controllerName: settings.controllerName, to: &outcome)
    }

    /// A Gateway in a route's `parentRefs`.
    private struct ParentGateway {
        var reference: ObjectReference
        var gateway: ManagedGateway
        var attachments: [ManagedGateway.RouteAttachment] = []
        var rejection: GatewayError?
    }

    /// Attaches a Gateway API route to Gateway listeners.
    ///
    /// Returns the Gateways in its `parentRefs` that Apus serves.
    private static func attach(
        _ route: inout ResolvedGatewayRoute,
        to gateways: [String: ManagedGateway],
        in objects: KubernetesObjects
    )
        -> [ParentGateway]
    {
        var parents: [ParentGateway] = []
        for reference in route.spec.parentRefs ?? []
        where reference.refersTo(kind: Gateway.name, group: GatewayAPI.group) {
            guard let gateway = gateways[reference.namespacedName(defaultNamespace: route.metadata.effectiveNamespace)]
            else {
                continue
            }
            var parent = ParentGateway(reference: reference, gateway: gateway)
            do throws(GatewayError) {
                parent.attachments = try gateway.attachments(of: route, via: reference, in: objects)
            } catch {
                parent.rejection = error
            }
            for attachment in parent.attachments where !attachment.hosts.isEmpty {
                if let port = attachment.port { route.hostsByPort[port, default: []].formUnion(attachment.hosts) }
            }
            parents.append(parent)
        }
        return parents
    }

    /// Adds a route's configuration and errors to the outcome.
    ///
    /// Returns its status for each parent.
    private func addRouteReturningParentStatuses(
        _ cachedTranslation: CachedRouteTranslation,
        parents: [ParentGateway],
        to result: inout TranslationResult
    )
        -> [RouteStatus.Parent]
    {
        let (route, translation) = (cachedTranslation.route, cachedTranslation.translation)
        if !route.hostsByPort.isEmpty { result.config.fragments.append(translation.fragment) }
        result.config.servicePorts += translation.servicePorts
        let unresolved = route.unresolvedReferenceError
        let validationErrors =
            parents.map { (path: "gateway \($0.reference.name)", flaw: $0.rejection) } + [("", unresolved)]
        result.config.diagnostics +=
            translation.diagnostics
            + validationErrors.compactMap { path, validationError in
                validationError.map {
                    DynamicConfigDiagnostic(origin: route.kindAndNamespacedName, keyPath: path, message: $0.message)
                }
            }
        let dropped =
            translation.droppedRuleErrors.isEmpty ? nil : translation.droppedRuleErrors.joined(separator: "; ")
        let allRulesDropped = translation.droppedRuleErrors.count == route.spec.rules?.count
        return parents.map { parent in
            let rejection = parent.rejection ?? (allRulesDropped ? dropped.map(GatewayError.unsupported) : nil)
            var conditions = [
                StatusCondition("Accepted", unless: rejection), StatusCondition("ResolvedRefs", unless: unresolved),
            ]
            if rejection == nil {
                parent.gateway.recordAcceptedRoute(
                    route,
                    at: parent.attachments,
                    layer4PoolWeightsByPort: translation.layer4PoolWeightsByPort
                )
                if let dropped {
                    conditions.append(
                        StatusCondition("PartiallyInvalid", isTrue: true, .unsupported("Dropped Rule \(dropped)"))
                    )
                }
            }
            return RouteStatus.Parent(
                parentRef: parent.reference,
                controllerName: settings.controllerName,
                conditions: conditions
            )
        }
    }
}

extension GatewayClass.Spec {
    fileprivate var rejectionError: GatewayError? {
        parametersRef.map { _ in GatewayError("InvalidParameters", "parametersRef is not supported on a GatewayClass") }
    }
}

extension Gateway.Spec {
    /// Returns the reason to reject the Gateway, if any.
    ///
    /// Unsupported `infrastructure.annotations` are rejected, because ignoring one that requests an internal load
    /// balancer would make the Gateway public.
    fileprivate func rejectionError(under settings: GatewaySettings) -> GatewayError? {
        guard infrastructure?.parametersRef == nil else {
            return GatewayError("InvalidParameters", "parametersRef is not supported on a Gateway")
        }
        let foreign = (infrastructure?.annotations ?? [:]).filter { settings.serviceAnnotations[$0.key] != $0.value }
        if let name = foreign.keys.min() {
            return GatewayError(
                "Invalid",
                "the annotation \(name) does not match the annotations that the Apus operator configured for Gateway Services"
            )
        }
        guard addresses?.contains(where: { $0.value?.isEmpty == false }) == true else { return nil }
        return GatewayError(
            "UnsupportedAddress",
            "spec.addresses is not supported; a Gateway uses its Service's address"
        )
    }
}
