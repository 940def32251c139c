import ApusConfiguration

/// A listener of a Gateway, and what keeps it from serving.
struct GatewayListener {
    private static let routeKinds = [HTTPRoute.name, GRPCRoute.name]

    let spec: Gateway.Listener
    let host: GatewayHost
    /// The listener of the file whose settings it gets; nil for a protocol that is not served.
    let model: String?
    /// The kinds of routes that it takes.
    private(set) var kinds: [String] = []
    private(set) var certificates: [SuppliedCertificate] = []
    /// Why it is not accepted.
    private var refusal: GatewayFlaw?
    private var conflict: GatewayFlaw?
    private var wrongKind: GatewayFlaw?
    private var wrongCertificate: GatewayFlaw?
    /// The origins of its routes.
    var attached: Set<String> = []

    /// Checks a listener by itself and against the others of its Gateway.
    ///
    /// - Parameters:
    ///   - spec: What the Gateway says of it.
    ///   - gateway: That Gateway.
    ///   - models: The listeners of the file that Ingresses get.
    ///   - certificate: Gives what a reference names.
    init(
        _ spec: Gateway.Listener,
        of gateway: Gateway.Spec,
        models: [IngressSite.Listener],
        certificate: (ObjectReference) throws(GatewayFlaw) -> SuppliedCertificate
    ) {
        (self.spec, host) = (spec, GatewayHost(spec.hostname))
        model = spec.isHTTP ? models.first { $0.isSecure == spec.isSecure }?.name : nil
        guard model != nil else {
            let why = spec.isHTTP ? "the nodes have no listener for it" : "Apus serves HTTP and HTTPS"
            refusal = GatewayFlaw("UnsupportedProtocol", "\(spec.protocol) is not served: \(why)")
            return
        }
        readKinds()
        let others = gateway.listeners.filter { $0.port == spec.port && $0.isHTTP && $0.name != spec.name }
        if let other = others.first(where: { $0.protocol != spec.protocol }) {
            conflict = GatewayFlaw("ProtocolConflict", "the listener \(other.name) has another protocol on its port")
        } else if let other = others.first(where: { $0.hostname == spec.hostname }) {
            conflict = GatewayFlaw("HostnameConflict", "the listener \(other.name) has the same port and host")
        }
        refusal = conflict
        if !host.isAll, !Names.isDomain(String(host.text.trimmingPrefix("*."))) {
            refusal = GatewayFlaw("UnsupportedValue", "its hostname is no host")
        }
        guard spec.isSecure else { return }
        if gateway.tls?.frontend != nil || spec.tls?.frontendValidation != nil {
            refusal = GatewayFlaw("UnsupportedValue", "Apus cannot check the certificates of a Gateway's clients")
        }
        do throws(GatewayFlaw) {
            for reference in spec.tls?.certificateRefs ?? [] { certificates.append(try certificate(reference)) }
            if certificates.isEmpty { throw GatewayFlaw("InvalidCertificateRef", "it names no certificate") }
        } catch {
            wrongCertificate = error
        }
    }

    private mutating func readKinds() {
        let named = spec.allowedRoutes?.kinds ?? []
        let own = named.filter { $0.group ?? GatewayAPI.group == GatewayAPI.group }.map(\.kind)
        kinds = Self.routeKinds.filter { named.isEmpty || own.contains($0) }
        if own.count < named.count || !own.allSatisfy(Self.routeKinds.contains) {
            wrongKind = GatewayFlaw("InvalidRouteKinds", "Apus serves only the kinds HTTPRoute and GRPCRoute")
        }
    }

    var isAccepted: Bool { refusal == nil }

    /// Whether it takes requests, once its Gateway has a port for it.
    var canServe: Bool { refusal == nil && wrongCertificate == nil }

    /// What its author has to mend first.
    var flaw: GatewayFlaw? { refusal ?? wrongCertificate ?? wrongKind }

    /// Whether it takes a route of a kind and a namespace; `home`: That of its Gateway.
    func allows(_ kind: String, of namespace: String, in objects: KnownObjects, home: String) -> Bool {
        guard kinds.contains(kind) else { return false }
        let rule = spec.allowedRoutes?.namespaces
        switch rule?.from ?? "Same" {
        case "All": return true
        case "Same": return namespace == home
        case "Selector":
            guard let object = objects.namespaces[namespace] else { return false }
            return rule?.selector?.selects(object.metadata.labels ?? [:]) == true
        default: return false
        }
    }

    /// `wait`: Why its Gateway has no port for it.
    func status(wait: GatewayFlaw?) -> GatewayStatus.Listener {
        let unusable = (refusal ?? wrongCertificate).map { GatewayFlaw("Invalid", $0.message) }
        return GatewayStatus.Listener(
            name: spec.name,
            supportedKinds: kinds.map { .init(group: GatewayAPI.group, kind: $0) },
            attachedRoutes: attached.count,
            conditions: [
                StatusCondition("Accepted", unless: refusal),
                StatusCondition("Programmed", unless: unusable ?? wait),
                StatusCondition("ResolvedRefs", unless: wrongCertificate ?? wrongKind),
                StatusCondition("Conflicted", holds: conflict != nil, conflict ?? GatewayFlaw("NoConflicts", "")),
            ]
        )
    }
}

extension Gateway.Listener {
    var isSecure: Bool { self.protocol == "HTTPS" }
    fileprivate var isHTTP: Bool { isSecure || self.protocol == "HTTP" }
}
