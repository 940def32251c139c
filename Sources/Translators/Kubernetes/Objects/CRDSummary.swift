/// A CustomResourceDefinition, reduced to its name and Gateway API version.
struct CRDSummary: KubernetesObject {
    static let resource = (group: "apis/apiextensions.k8s.io/v1", name: "customresourcedefinitions")
    static let isMetadataOnly = true
    static var cacheKeyPath: WritableKeyPath<KubernetesObjects, [String: Self]> { \.resourceDefinitions }
    static let versionAnnotation = GatewayAPI.group + "/bundle-version"
    private static let latestGatewayAPIMinorVersion = 6

    var metadata: ObjectMetadata

    private enum CodingKeys: String, CodingKey { case metadata }

    /// The Gateway API version, or nil for the CRDs of other APIs.
    private var bundleVersion: String? {
        guard metadata.name.hasSuffix("." + GatewayAPI.group) else { return nil }
        return metadata.annotations?[Self.versionAnnotation] ?? "unknown"
    }

    static func recordChange(_ old: Self?, _ new: Self?, in objects: inout KubernetesObjects) {
        if old?.bundleVersion != new?.bundleVersion { objects.pendingChanges.affectsGateways = true }
    }

    /// The `SupportedVersion` condition of a GatewayClass.
    static func supportedVersionCondition(in objects: KubernetesObjects) -> StatusCondition {
        let versions = Set(objects.resourceDefinitions.values.compactMap(\.bundleVersion)).sorted()
        guard !versions.isEmpty else {
            let error = GatewayError("Pending", "Apus cannot list \(resource.name); update its ClusterRole")
            var condition = StatusCondition("SupportedVersion", unless: error)
            condition.status = "Unknown"
            return condition
        }
        let isSupported = versions.allSatisfy { version in
            (0...latestGatewayAPIMinorVersion).contains { version.hasPrefix("v1.\($0).") }
        }
        let found = versions.map { $0.prefix(32) }.joined(separator: ", ")
        let error = GatewayError(
            "UnsupportedVersion",
            "Apus supports Gateway API v1.0 to v1.\(latestGatewayAPIMinorVersion); CRD versions in this cluster: \(found)"
        )
        return StatusCondition("SupportedVersion", unless: isSupported ? nil : error)
    }
}
