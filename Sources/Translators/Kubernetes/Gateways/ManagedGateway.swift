import ApusConfiguration
import Base
import ConfigurationReader

/// A Gateway that Apus serves, with its listeners, attached routes and status.
final class ManagedGateway {
    /// A Gateway port, for which each Apus node opens a listener.
    struct Port: Hashable, Sendable {
        /// The name of the Apus listener that is opened for this Gateway port.
        ///
        /// `template` names the configured listener whose settings it copies.
        var listenerName: String
        var template: String
        var isSecure: Bool
        /// The port that clients connect to.
        var number: Int
        var transport = DynamicGatewayListener.Transport.http
        var backendTLS = BackendTLSOptions()
    }

    /// How a port connects to Services that have a BackendTLSPolicy.
    struct BackendTLSOptions: Hashable, Sendable {
        /// Whether BackendTLSPolicies apply on this Gateway port.
        ///
        /// They do not for UDP and TLS passthrough.
        var appliesBackendTLSPolicies = true
        var clientCertificate: InMemoryCertificate?
    }

    /// A route's attachment to one listener.
    struct RouteAttachment {
        fileprivate var listenerIndex: Int
        /// The Gateway port of the listener, or nil while the listener is not serving.
        var port: Port?
        /// The route's hostnames that this listener handles.
        var hosts: [GatewayHostnamePattern]
    }

    let object: GatewayObject<Gateway>
    private var listeners: [GatewayListener]
    /// The reason why the Gateway itself is not accepted, if any.
    private let rejectionError: GatewayError?
    /// The reason why the Gateway has no ports or address yet, if any.
    private var pendingReason: GatewayError?
    private var addresses: [String] = []
    /// For each Gateway port, the port on the Apus nodes to which the Gateway's Service forwards.
    private var targetPortsByGatewayPort: [Int: Int] = [:]
    /// The hostnames of attached routes, by listener index and route kind.
    private var routeHostsByListenerIndexAndKind: [Int: [String: Set<GatewayHostnamePattern>]] = [:]
    /// The pool weights of the oldest TLS, TCP or UDP route for each hostname.
    private var layer4PoolWeightsByPort: [Port: [GatewayHostnamePattern: [String?: Int]]] = [:]
    /// The certificate that the Gateway presents to backends, if any.
    private var clientCertificate: InMemoryCertificate?
    private var clientCertificateError: GatewayError?
    /// The Kubernetes resource types that RBAC forbids Apus to list.
    private let rbacForbiddenResources: [String]

    init(
        _ object: GatewayObject<Gateway>,
        rejection: GatewayError?,
        templates: [IngressRouteBuilder.Listener],
        resolver: TLSReferenceResolver
    ) {
        (self.object, self.rejectionError) = (object, rejection)
        listeners = object.spec.listeners.map {
            GatewayListener($0, of: object, templates: templates, resolver: resolver)
        }
        rbacForbiddenResources = resolver.objects.listFailureStatusByKind.filter { $0.value == 403 }.keys.map {
            $0 == CAConfigMap.cacheName ? CAConfigMap.resource.name : $0
        }.sorted()
        guard let reference = object.spec.tls?.backend?.clientCertificateRef else { return }
        do throws(GatewayError) {
            clientCertificate = try resolver.resolveCertificate(
                reference,
                gatewayNamespace: object.metadata.effectiveNamespace,
                statusReasonIfInvalid: "InvalidClientCertificateRef"
            )
        } catch {
            clientCertificateError = error
        }
    }

    /// Reconciles the Gateway's Service.
    ///
    /// A listener gets its port even before its certificate exists.
    func allocatePorts(from services: inout GatewayServiceReconciler) {
        let accepted = listeners.filter(\.isAccepted).map(\.spec)
        guard rejectionError == nil, !accepted.isEmpty else { return }
        pendingReason = services.reconcile(accepted, for: object.metadata)
        (targetPortsByGatewayPort, addresses) = (
            services.targetPortsByGatewayPort(of: object.metadata), services.addresses(of: object.metadata)
        )
    }

    private func port(of listener: GatewayListener) -> Port? {
        guard listener.canServe, let transport = listener.spec.transport, let template = listener.templateListenerName,
            let target = targetPortsByGatewayPort[listener.spec.port]
        else {
            return nil
        }
        let label = transport == .http ? "\(target)" : "\(listener.spec.protocol.lowercased()).\(target)"
        let name = "gateway.\(label)@\(object.metadata.name).\(object.metadata.effectiveNamespace)"
        return Port(
            listenerName: IngressRouteBuilder.truncatedName(name, to: 64),
            template: template,
            isSecure: listener.spec.terminatesTLS,
            number: listener.spec.port,
            transport: transport,
            backendTLS: BackendTLSOptions(
                appliesBackendTLSPolicies: transport != .udp && transport != .tlsPassthrough,
                clientCertificate: clientCertificate
            )
        )
    }

    // MARK: Routes

    /// Returns the Gateway listeners that accept a route through one of its `parentRefs`.
    ///
    /// Attach routes oldest first, because the older route wins a hostname conflict.
    func attachments(of route: ResolvedGatewayRoute, via parent: ObjectReference, in objects: KubernetesObjects)
        throws(GatewayError)
        -> [RouteAttachment]
    {
        guard rejectionError == nil else { throw GatewayError("NoMatchingParent", "the Gateway is not accepted") }
        var found = Array(listeners.indices)
        func filterListeners(_ reason: String, _ message: String, _ isIncluded: (Int) -> Bool) throws(GatewayError) {
            found = found.filter(isIncluded)
            if found.isEmpty { throw GatewayError(reason, message) }
        }
        try filterListeners("NoMatchingParent", "the Gateway has no listener of that name and port") { index in
            let spec = listeners[index].spec
            return parent.sectionName ?? spec.name == spec.name && parent.port ?? spec.port == spec.port
        }
        try filterListeners("NotAllowedByListeners", "no listener allows a \(route.kind) from this namespace") {
            listeners[$0].allowsRoute(
                ofKind: route.kind,
                fromNamespace: route.metadata.effectiveNamespace,
                in: objects,
                gatewayNamespace: object.metadata.effectiveNamespace
            )
        }
        try filterListeners("NoMatchingListenerHostname", "no listener matches the route's hostnames") { index in
            route.hosts.contains { $0.intersection(with: listeners[index].host) != nil }
        }
        try filterListeners("HostnameConflict", "a hostname conflicts with an older route of another kind") { index in
            let others = (routeHostsByListenerIndexAndKind[index] ?? [:]).filter { $0.key != route.kind }.values
                .joined()
            return !route.hosts.contains { own in
                !own.matchesAllHosts && others.contains { own.intersection(with: $0) != nil }
            }
        }
        return found.map {
            RouteAttachment(listenerIndex: $0, port: port(of: listeners[$0]), hosts: hosts(of: route, onListenerAt: $0))
        }
    }

    /// The route's hostnames on a listener.
    ///
    /// Only the listener with the most specific hostname handles a request.
    private func hosts(of route: ResolvedGatewayRoute, onListenerAt index: Int) -> [GatewayHostnamePattern] {
        let own = listeners[index]
        let narrower = listeners.filter {
            $0.spec.sharesSocket(with: own.spec) && $0.templateListenerName != nil && !$0.host.covers(own.host)
        }
        return route.hosts.compactMap { $0.intersection(with: own.host) }.filter { host in
            !narrower.contains { $0.host.covers(host) }
        }
    }

    func recordAcceptedRoute(
        _ route: ResolvedGatewayRoute,
        at attachments: [RouteAttachment],
        layer4PoolWeightsByPort weights: [Port: [String?: Int]]
    ) {
        for attachment in attachments where route.isLayer4 {
            guard let port = attachment.port else { continue }
            for host in attachment.hosts where layer4PoolWeightsByPort[port]?[host] == nil {
                layer4PoolWeightsByPort[port, default: [:]][host] = weights[port] ?? [:]
            }
        }
        for index in attachments.map(\.listenerIndex) {
            listeners[index].attachedRouteIDs.insert(route.kindAndNamespacedName)
            let named = route.hosts.filter { !$0.matchesAllHosts }.compactMap {
                $0.intersection(with: listeners[index].host)
            }
            routeHostsByListenerIndexAndKind[index, default: [:]][route.kind, default: []].formUnion(named)
        }
    }

    // MARK: Results

    /// The Gateway's listeners as a configuration fragment.
    ///
    /// Requests that match no route of their listener get 404.
    var configurationFragment: ConfigurationFragment {
        let open = Dictionary(grouping: listeners) { port(of: $0) }.compactMap { port, own in port.map { ($0, own) } }
        var (settings, opened) = (Settings(), [DynamicGatewayListener]())
        for (port, serving) in open.sorted(by: { $0.0.listenerName < $1.0.listenerName }) {
            guard let target = targetPortsByGatewayPort[port.number] else { continue }
            let accepted = listeners.filter { $0.spec.sharesSocket(with: serving[0].spec) && $0.isAccepted }
            let hosts = accepted.filter { !$0.host.matchesAllHosts }
            var listener = DynamicGatewayListener(
                name: port.listenerName,
                template: port.template,
                port: target,
                certificates: accepted.certificatesBySNI
            )
            (listener.transport, listener.clientCAs) = (port.transport, serving[0].clientCAsPEM)
            if port.transport != .http {
                listener.layer4Routes = layer4Routes(at: port, listenerHosts: hosts.map(\.host))
            }
            opened.append(listener)
            guard port.transport == .http, !hosts.isEmpty else { continue }
            let match: Setting = ["host": .list(hosts.map { .text($0.host.hostname) })]
            settings[["listeners", port.listenerName, "routes"]] = [["match": match, "respond": ["status": 404]]]
        }
        var fragment = ConfigurationFragment(
            origin: object.kindAndNamespacedName,
            createdAtUnixSeconds: object.metadata.creationUnixSeconds,
            settings: settings
        )
        (fragment.source, fragment.dynamicListeners) = (.kubernetes, opened)
        for listener in opened { fragment.templateListenerNamesByListener[listener.name] = listener.template }
        return fragment
    }

    /// A port's routes, most specific hostname first; clients that match no route of their listener are rejected.
    private func layer4Routes(at port: Port, listenerHosts: [GatewayHostnamePattern]) -> [DynamicGatewayListener
        .Layer4Route]
    {
        let all = layer4PoolWeightsByPort[port, default: [:]].merging(listenerHosts.map { ($0, [:]) }) { route, _ in
            route
        }
        func rank(_ host: GatewayHostnamePattern) -> (Int, GatewayHostnamePattern) {
            (-host.hostname.trimmingPrefix("*").count, host)
        }
        return all.sorted { rank($0.key) < rank($1.key) }.map {
            .init(hostname: $0.key.hostname, weightsByPoolName: $0.value)
        }
    }

    var diagnostics: [DynamicConfigDiagnostic] {
        let own = [
            rejectionError, clientCertificateError, pendingReason?.reason == "NoResources" ? pendingReason : nil,
        ]
        let errors = own.map { ("", $0) } + listeners.map { ("listener \($0.spec.name)", $0.validationError) }
        return errors.compactMap { path, error in
            error.map {
                DynamicConfigDiagnostic(origin: object.kindAndNamespacedName, keyPath: path, message: $0.message)
            }
        }
            + warnings.map {
                DynamicConfigDiagnostic(origin: object.kindAndNamespacedName, keyPath: "", message: $0, isWarning: true)
            }
    }

    /// Warnings about ignored settings and objects.
    private var warnings: [String] {
        var warnings = listeners.filter { $0.spec.tls?.options?.isEmpty == false }.map {
            "tls.options of the listener \($0.spec.name) has no effect"
        }
        if object.spec.allowedListeners?.namespaces?.from ?? "None" != "None" {
            warnings.append("allowedListeners has no effect; move the listeners of ListenerSets to the Gateway")
        }
        if !rbacForbiddenResources.isEmpty {
            let names = rbacForbiddenResources.joined(separator: ", ")
            warnings.append("Apus ignores \(names) because it lacks permission to list them; update its ClusterRole")
        }
        return warnings
    }

    /// The Gateway's status conditions for unresolved references and for insecure client certificate fallback.
    private var tlsStatusConditions: [StatusCondition] {
        let unresolved = listeners.first { $0.referenceError != nil }.map {
            GatewayError("ListenersNotResolved", "the listener \($0.spec.name) has an invalid reference")
        }
        let resolved = StatusCondition("ResolvedRefs", unless: clientCertificateError ?? unresolved)
        guard listeners.contains(where: \.admitsUnverifiedClients) else { return [resolved] }
        let reason = GatewayError(
            "ConfigurationChanged",
            "with AllowInsecureFallback, Apus requests no client certificates"
        )
        return [resolved, StatusCondition("InsecureFrontendValidationMode", isTrue: true, reason)]
    }

    var status: GatewayStatus {
        let refused = listeners.filter { !$0.isAccepted }.map(\.spec.name)
        let partial = GatewayError(
            "ListenersNotValid",
            "listeners that are not accepted: \(refused.joined(separator: ", "))"
        )
        let accepted =
            rejectionError != nil || refused.isEmpty
            ? StatusCondition("Accepted", unless: rejectionError)
            : StatusCondition("Accepted", isTrue: refused.count < listeners.count, partial)
        let invalid =
            rejectionError?.message
            ?? (listeners.contains(where: \.canServe) ? nil : "the Gateway has no valid listener")
        let unusable = invalid.map { GatewayError("Invalid", $0) }
        return GatewayStatus(
            addresses: addresses.prefix(16).map {
                .init(type: IPAddress($0) == nil ? "Hostname" : "IPAddress", value: $0)
            },
            conditions: [accepted, StatusCondition("Programmed", unless: unusable ?? pendingReason)]
                + tlsStatusConditions,
            listeners: listeners.map { listener in
                let pending = GatewayError("Pending", pendingReason?.message ?? "")
                return listener.status(pendingReason: port(of: listener) == nil ? unusable ?? pending : nil)
            }
        )
    }
}
