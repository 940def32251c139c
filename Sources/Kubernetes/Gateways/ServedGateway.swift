import ApusConfiguration
import Base

/// A Gateway that Apus serves, with its listeners, attached routes and status.
final class ServedGateway {
    /// A port of a Gateway, for which the nodes open a listener.
    struct Port: Hashable, Sendable {
        /// The name of the opened listener.
        ///
        /// `template` names the listener that it copies.
        var listenerName: String
        var template: String
        var isSecure: Bool
        /// The port that clients connect to.
        var number: Int
    }

    /// A route's attachment to one listener.
    struct Attachment {
        fileprivate var listenerIndex: Int
        /// The Gateway port of the listener, or nil while the listener is not serving.
        var port: Port?
        /// The route's hostnames that this listener handles.
        var hosts: [GatewayHost]
    }

    let object: GatewayObject<Gateway>
    private var listeners: [GatewayListener]
    /// The reason why the Gateway itself is not accepted, if any.
    private let rejection: GatewayError?
    /// The reason why the Gateway has no ports or address yet, if any.
    private var pendingReason: GatewayError?
    private var addresses: [String] = []
    /// Target ports by Gateway port.
    private var targetPorts: [Int: Int] = [:]
    /// The hostnames of attached routes, by listener index and route kind.
    private var routeHostsByListener: [Int: [String: Set<GatewayHost>]] = [:]

    init(_ object: GatewayObject<Gateway>, rejection: GatewayError?, listeners: [GatewayListener]) {
        (self.object, self.rejection, self.listeners) = (object, rejection, listeners)
    }

    /// Reconciles the Gateway's Service.
    ///
    /// A listener gets its port even before its certificate exists.
    func allocatePorts(from services: inout GatewayServices) {
        let ports = Set(listeners.filter(\.isAccepted).map(\.spec.port))
        guard rejection == nil, !ports.isEmpty else { return }
        pendingReason = services.reconcile(ports, for: object.metadata)
        (targetPorts, addresses) = (services.ports(of: object.metadata), services.addresses(of: object.metadata))
    }

    private func port(of listener: GatewayListener) -> Port? {
        guard listener.canServe, let template = listener.templateListenerName,
            let target = targetPorts[listener.spec.port]
        else {
            return nil
        }
        let name = "gateway.\(target)@\(object.metadata.name).\(object.metadata.effectiveNamespace)"
        return Port(
            listenerName: IngressRouteBuilder.truncatedName(name, to: 64),
            template: template,
            isSecure: listener.spec.isSecure,
            number: listener.spec.port
        )
    }

    // MARK: Routes

    /// Finds the listeners that accept a route for a parent reference.
    ///
    /// Older routes must be recorded first.
    func attachments(of route: ServedRoute, by parent: ObjectReference, in objects: KubernetesObjects)
        throws(GatewayError)
        -> [Attachment]
    {
        guard rejection == nil else { throw GatewayError("NoMatchingParent", "the Gateway is not accepted") }
        var found = Array(listeners.indices)
        func filterListeners(_ reason: String, _ message: String, _ holds: (Int) -> Bool) throws(GatewayError) {
            found = found.filter(holds)
            if found.isEmpty { throw GatewayError(reason, message) }
        }
        try filterListeners("NoMatchingParent", "the Gateway has no listener of that name and port") { index in
            let spec = listeners[index].spec
            return parent.sectionName ?? spec.name == spec.name && parent.port ?? spec.port == spec.port
        }
        try filterListeners("NotAllowedByListeners", "no listener allows a \(route.kind) from this namespace") {
            listeners[$0].allows(
                route.kind,
                of: route.metadata.effectiveNamespace,
                in: objects,
                localNamespace: object.metadata.effectiveNamespace
            )
        }
        try filterListeners("NoMatchingListenerHostname", "no listener matches the route's hostnames") { index in
            route.hosts.contains { $0.intersection(with: listeners[index].host) != nil }
        }
        try filterListeners("HostnameConflict", "a hostname conflicts with an older route of another kind") { index in
            let others = (routeHostsByListener[index] ?? [:]).filter { $0.key != route.kind }.values.joined()
            return !route.hosts.contains { own in
                !own.matchesAll && others.contains { own.intersection(with: $0) != nil }
            }
        }
        return found.map {
            Attachment(listenerIndex: $0, port: port(of: listeners[$0]), hosts: hosts(of: route, on: $0))
        }
    }

    /// The route's hostnames on a listener.
    ///
    /// Only the listener with the most specific hostname handles a request.
    private func hosts(of route: ServedRoute, on index: Int) -> [GatewayHost] {
        let own = listeners[index]
        let narrower = listeners.filter {
            $0.spec.port == own.spec.port && $0.templateListenerName != nil && !$0.host.covers(own.host)
        }
        return route.hosts.compactMap { $0.intersection(with: own.host) }.filter { host in
            !narrower.contains { $0.host.covers(host) }
        }
    }

    func recordAccepted(_ route: ServedRoute, at attachments: [Attachment]) {
        for index in attachments.map(\.listenerIndex) {
            listeners[index].attachedRoutes.insert(route.origin)
            let named = route.hosts.filter { !$0.matchesAll }.compactMap {
                $0.intersection(with: listeners[index].host)
            }
            routeHostsByListener[index, default: [:]][route.kind, default: []].formUnion(named)
        }
    }

    // MARK: Results

    /// The Gateway's listeners as a configuration fragment.
    ///
    /// Requests that match no route of their listener get 404.
    var fragment: ConfigurationFragment {
        let open = Dictionary(grouping: listeners) { port(of: $0) }.compactMap { port, own in port.map { ($0, own) } }
        var (settings, opened) = (Settings(), [DynamicListener]())
        for (port, serving) in open.sorted(by: { $0.0.number < $1.0.number }) {
            guard let target = targetPorts[port.number] else { continue }
            let certificates = Self.certificates(of: serving)
            opened.append(
                DynamicListener(
                    name: port.listenerName,
                    template: port.template,
                    port: target,
                    certificates: certificates
                )
            )
            let hosts = listeners.filter { $0.spec.port == port.number && $0.isAccepted && !$0.host.matchesAll }
            guard !hosts.isEmpty else { continue }
            let match: Setting = ["host": .list(hosts.map { .text($0.host.hostname) })]
            settings[["listeners", port.listenerName, "routes"]] = [["match": match, "respond": ["status": 404]]]
        }
        var fragment = ConfigurationFragment(
            origin: object.origin,
            creationTime: object.metadata.creationTime,
            settings: settings
        )
        (fragment.source, fragment.dynamicListeners) = (.kubernetes, opened)
        for listener in opened { fragment.listenerTemplates[listener.name] = listener.template }
        return fragment
    }

    /// Lists each Secret once with all its hostnames, and once more if a listener without a hostname uses it.
    private static func certificates(of listeners: [GatewayListener]) -> [SuppliedCertificate] {
        var all: [SuppliedCertificate] = []
        for listener in listeners {
            for var certificate in listener.certificates {
                if listener.host.matchesAll {
                    certificate.name = "default \(certificate.name)"
                    // The last certificate without hostnames is the default.
                    all.insert(certificate, at: 0)
                } else if let index = all.firstIndex(where: { $0.name == certificate.name }) {
                    all[index].hosts.append(listener.host.hostname)
                } else {
                    certificate.hosts = [listener.host.hostname]
                    all.append(certificate)
                }
            }
        }
        return all
    }

    var diagnostics: [FragmentError] {
        let own = [rejection, pendingReason?.reason == "NoResources" ? pendingReason : nil].map { (path: "", flaw: $0) }
        return (own + listeners.map { (path: "listener \($0.spec.name)", flaw: $0.validationError) }).compactMap {
            path,
            validationError in
            validationError.map { FragmentError(origin: object.origin, path: path, message: $0.message) }
        }
    }

    var status: GatewayStatus {
        let refused = listeners.filter { !$0.isAccepted }.map(\.spec.name)
        let partial = GatewayError(
            "ListenersNotValid",
            "listeners that are not accepted: \(refused.joined(separator: ", "))"
        )
        let accepted =
            rejection != nil || refused.isEmpty
            ? StatusCondition("Accepted", unless: rejection)
            : StatusCondition("Accepted", isTrue: refused.count < listeners.count, partial)
        let invalid =
            rejection?.message ?? (listeners.contains(where: \.canServe) ? nil : "the Gateway has no valid listener")
        let unusable = invalid.map { GatewayError("Invalid", $0) }
        return GatewayStatus(
            addresses: addresses.prefix(16).map {
                .init(type: IPAddress($0) == nil ? "Hostname" : "IPAddress", value: $0)
            },
            conditions: [accepted, StatusCondition("Programmed", unless: unusable ?? pendingReason)],
            listeners: listeners.map { listener in
                let pending = GatewayError("Pending", pendingReason?.message ?? "")
                return listener.status(pendingReason: port(of: listener) == nil ? unusable ?? pending : nil)
            }
        )
    }
}
