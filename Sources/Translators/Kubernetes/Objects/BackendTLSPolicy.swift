/// The Gateway API kind BackendTLSPolicy, which requires TLS for connections to a Service.
enum BackendTLSPolicy: GatewayResourceKind {
    typealias Status = BackendTLSPolicyStatus

    static let name = "BackendTLSPolicy"
    static let resource = (version: "v1", name: "backendtlspolicies")
    static let fallbackAPIVersions = ["v1alpha3"]
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: GatewayObject<Self>]> { \.backendTLSPolicies }

    struct Spec: Codable, Equatable {
        var targetRefs: [ObjectReference]
        var validation: Validation?
        var options: [String: String]?

        private enum CodingKeys: String, CodingKey { case targetRefs, validation, options }
    }

    struct Validation: Codable, Equatable {
        var hostname: String?
        var caCertificateRefs: [ObjectReference]?
        var wellKnownCACertificates: String?
        var subjectAltNames: [SubjectAltName]?

        private enum CodingKeys: String, CodingKey {
            case hostname, caCertificateRefs, wellKnownCACertificates, subjectAltNames
        }
    }

    struct SubjectAltName: Codable, Equatable {
        var type: String?
        var hostname: String?
        var uri: String?

        private enum CodingKeys: String, CodingKey { case type, hostname, uri }
    }
}

struct BackendTLSPolicyStatus: GatewayAPIStatus {
    /// The maximum number of `ancestors` in a policy's status.
    ///
    /// The API server rejects more.
    static let maxAncestors = 16

    var ancestors: [Ancestor]

    private enum CodingKeys: String, CodingKey { case ancestors }

    struct Ancestor: Codable, Equatable {
        var ancestorRef: ObjectReference
        var controllerName: String
        var conditions: [StatusCondition]?

        private enum CodingKeys: String, CodingKey { case ancestorRef, controllerName, conditions }
    }

    /// The Gateways that do not fit into the size-limited `ancestors` list of the policy's status.
    ///
    /// Gateways that this controller has already listed keep their entries.
    func gatewaysOverAncestorLimit(among gateways: [ObjectReference], controllerName: String) -> [ObjectReference] {
        let listed = ancestors.filter { $0.controllerName == controllerName }.map(\.ancestorRef)
        let used = ancestors.count { $0.controllerName != controllerName || gateways.contains($0.ancestorRef) }
        return Array(gateways.filter { !listed.contains($0) }.dropFirst(max(0, Self.maxAncestors - used)))
    }

    func mergedStatus(_ current: Self?, with context: GatewayStatusUpdateContext) -> Self? {
        let all = current?.ancestors ?? []
        let known = all.filter { $0.controllerName == context.controllerName }
        let omitted = Self(ancestors: all).gatewaysOverAncestorLimit(
            among: ancestors.map(\.ancestorRef),
            controllerName: context.controllerName
        )
        let own = ancestors.filter { !omitted.contains($0.ancestorRef) }.map { ancestor in
            var ancestor = ancestor
            let same = known.first { $0.ancestorRef == ancestor.ancestorRef }
            ancestor.conditions = context.mergedConditions(ancestor.conditions ?? [], replacing: same?.conditions)
            return ancestor
        }
        let next = context.mergedEntries(own, into: all, controller: \.controllerName, reference: \.ancestorRef)
        return next == all ? nil : Self(ancestors: next)
    }
}
