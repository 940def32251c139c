/// Permits references from other namespaces to objects in the grant's namespace.
struct ReferenceGrant: KubernetesObject {
    /// Uses `v1beta1`: Gateway API before 1.5 has no `v1`, and later releases serve both.
    static let resource = (group: "apis/\(GatewayAPI.group)/v1beta1", name: "referencegrants")
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.referenceGrants }

    var metadata: ObjectMetadata
    var spec: Spec

    private enum CodingKeys: String, CodingKey { case metadata, spec }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        objects.pendingChanges.affectsGateways = true
    }

    struct Spec: Codable, Equatable {
        var from: [Referrer]
        var to: [Target]

        private enum CodingKeys: String, CodingKey { case from, to }
    }

    struct Referrer: Codable, Equatable {
        var group: String
        var kind: String
        var namespace: String

        private enum CodingKeys: String, CodingKey { case group, kind, namespace }
    }

    struct Target: Codable, Equatable {
        var group: String
        var kind: String
        /// The name of the object that may be referenced.
        ///
        /// Nil allows all objects of the kind.
        var name: String?

        private enum CodingKeys: String, CodingKey { case group, kind, name }
    }
}

/// Checks references to Secrets and Services against ReferenceGrants.
struct ReferenceGrantIndex {
    private let grantsByNamespace: [String?: [ReferenceGrant]]

    init(_ objects: KubernetesObjects) {
        grantsByNamespace = Dictionary(grouping: objects.referenceGrants.values, by: \.metadata.namespace)
    }

    /// The `namespace/name` of the referenced Secret or Service, which need not exist.
    ///
    /// Throws if the reference is not permitted.
    func permittedTargetName(
        of reference: ObjectReference,
        targetKind: String,
        referrerKind: String,
        referrerNamespace: String
    )
        throws(GatewayError)
        -> String
    {
        let key = reference.namespacedName(defaultNamespace: referrerNamespace)
        guard let namespace = reference.namespace, namespace != referrerNamespace else { return key }
        let referrer = ReferenceGrant.Referrer(
            group: GatewayAPI.group,
            kind: referrerKind,
            namespace: referrerNamespace
        )
        let isGranted = grantsByNamespace[namespace]?.contains { grant in
            grant.spec.from.contains(referrer)
                && grant.spec.to.contains {
                    $0.group.isEmpty && $0.kind == targetKind && $0.name ?? reference.name == reference.name
                }
        }
        guard isGranted == true else {
            throw GatewayError(
                "RefNotPermitted",
                "no ReferenceGrant lets \(referrerKind)s in \(referrerNamespace) use the \(targetKind) \(key)"
            )
        }
        return key
    }
}
