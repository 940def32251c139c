/// The desired state of a Gateway's Service, encoded as a new object or as a merge patch for the existing Service.
struct GatewayServiceManifest: Encodable {
    /// The annotation that lists the Service labels written by Apus, so that Apus never removes those of other controllers.
    private static let managedLabelsKey = ObjectMetadata.apusLabelPrefix + "managed-labels"
    private static let managedAnnotationsKey = ObjectMetadata.apusLabelPrefix + "managed-annotations"

    var name: String
    var labels: [String: String]
    var annotations: [String: String]
    var ownerReference: [String: String?]
    var spec: KubernetesService.Spec
    /// The existing Service, if any.
    var existingService: KubernetesService?

    private enum CodingKeys: String, CodingKey {
        case metadata, name, labels, annotations, ownerReferences
        case spec, type, servicePorts = "ports", selector, ipFamilyPolicy, externalTrafficPolicy, loadBalancerClass,
            loadBalancerSourceRanges, ipFamilies
    }

    /// Whether the existing Service needs no patch.
    var isUpToDate: Bool {
        guard let existingService else { return false }
        let actual = existingService.spec
        return labelPatch.allSatisfy { existingService.metadata.labels?[$0.key] == $0.value }
            && annotationPatch.allSatisfy { existingService.metadata.annotations?[$0.key] == $0.value }
            && actual.type == spec.type && actual.ports == spec.ports && actual.selector == spec.selector
            && actual.ipFamilyPolicy == spec.ipFamilyPolicy
            && actual.externalTrafficPolicy == spec.externalTrafficPolicy
            && actual.loadBalancerSourceRanges == spec.loadBalancerSourceRanges
    }

    private var labelPatch: [String: String?] {
        Self.mergePatch(
            labels,
            replacing: keysWrittenByApus(listedIn: Self.managedLabelsKey)
        )
    }

    private var annotationPatch: [String: String?] {
        var all = annotations
        all[Self.managedLabelsKey] = labels.keys.sorted().joined(separator: ",")
        all[Self.managedAnnotationsKey] = annotations.keys.sorted().joined(separator: ",")
        return Self.mergePatch(
            all,
            replacing: keysWrittenByApus(listedIn: Self.managedAnnotationsKey)
        )
    }

    /// The label or annotation keys that Apus wrote on the Service.
    private func keysWrittenByApus(listedIn annotation: String) -> [String] {
        existingService?.metadata.annotations?[annotation]?.split(separator: ",").map(String.init) ?? []
    }

    /// Builds a JSON merge patch that sets the desired entries and deletes the old keys that are no longer desired.
    private static func mergePatch(_ desired: [String: String], replacing oldKeys: some Sequence<String>) -> [String:
        String?]
    {
        Dictionary(uniqueKeysWithValues: Set(oldKeys).union(desired.keys).map { ($0, desired[$0]) })
    }

    func encode(to encoder: any Encoder) throws {
        var root = encoder.container(keyedBy: CodingKeys.self)
        var metadata = root.nestedContainer(keyedBy: CodingKeys.self, forKey: .metadata)
        try metadata.encode(name, forKey: .name)
        try metadata.encode(labelPatch, forKey: .labels)
        try metadata.encode(annotationPatch, forKey: .annotations)
        try metadata.encode([ownerReference], forKey: .ownerReferences)
        // A nil value is encoded as null, which removes the field.
        var fields = root.nestedContainer(keyedBy: CodingKeys.self, forKey: .spec)
        try fields.encode(spec.type, forKey: .type)
        try fields.encode(spec.ports, forKey: .servicePorts)
        let selector = Self.mergePatch(spec.selector ?? [:], replacing: (existingService?.spec.selector ?? [:]).keys)
        try fields.encode(selector, forKey: .selector)
        try fields.encode(spec.ipFamilyPolicy, forKey: .ipFamilyPolicy)
        // The primary IP family is immutable, and Kubernetes adds or removes the secondary one when the policy changes.
        if existingService == nil { try fields.encodeIfPresent(spec.ipFamilies, forKey: .ipFamilies) }
        try fields.encode(spec.externalTrafficPolicy, forKey: .externalTrafficPolicy)
        try fields.encode(spec.loadBalancerSourceRanges, forKey: .loadBalancerSourceRanges)
        // Kubernetes does not allow changing the `loadBalancerClass` of an existing LoadBalancer Service.
        if existingService?.spec.type != "LoadBalancer" {
            try fields.encodeIfPresent(spec.loadBalancerClass, forKey: .loadBalancerClass)
        }
    }
}
