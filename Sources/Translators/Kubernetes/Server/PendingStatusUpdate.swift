/// An API write that is skipped if the object is already up to date.
protocol PendingAPIWrite: Sendable {
    /// The Kubernetes API request to send, if one is needed.
    ///
    /// `time` is the current time in RFC 3339 format.
    func makeWriteIfNeeded(in objects: KubernetesObjects, timestamp time: String) -> IngressStatusReporter.APIWrite?
}

extension IngressStatusReporter.APIWrite: PendingAPIWrite {
    func makeWriteIfNeeded(in objects: KubernetesObjects, timestamp time: String) -> Self? { self }
}

/// The status computed for one generation of a Gateway API object.
struct PendingStatusUpdate<Kind: GatewayResourceKind>: PendingAPIWrite {
    private let status: Kind.Status
    private let metadata: ObjectMetadata
    private let controllerName: String

    init(_ status: Kind.Status, of metadata: ObjectMetadata, by controllerName: String) {
        (self.status, self.metadata, self.controllerName) = (status, metadata, controllerName)
    }

    private struct Patch: Encodable {
        var metadata: [String: String]
        var status: Kind.Status

        private enum CodingKeys: String, CodingKey { case metadata, status }
    }

    func makeWriteIfNeeded(in objects: KubernetesObjects, timestamp time: String) -> IngressStatusReporter.APIWrite? {
        let stamp = GatewayStatusUpdateContext(
            controllerName: controllerName,
            generation: metadata.generation,
            timestamp: time
        )
        guard let object = objects[keyPath: Kind.cacheKeyPath][metadata.namespacedName], object.metadata == metadata,
            let version = object.resourceVersion, let next = status.mergedStatus(object.status, with: stamp)
        else { return nil }
        let collection = GatewayObject<Kind>.collectionPath(
            in: metadata.namespace,
            group: object.apiVersion.map { "apis/\($0)" }
        )
        return IngressStatusReporter.APIWrite(
            id: "\(object.kindAndNamespacedName) \(version)",
            method: "PATCH",
            path: "\(collection)/\(metadata.name)/status",
            // The resourceVersion makes the patch fail if another controller has written since.
            body: Patch(metadata: ["resourceVersion": version], status: next),
            resendInterval: IngressStatusReporter.statusResendInterval
        )
    }
}
