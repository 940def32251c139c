package import ApusConfiguration
import Base

/// Publishes addresses and errors through object statuses and Kubernetes events.
struct IngressStatusReporter {
    /// A write request that is waiting to be sent to the Kubernetes API server.
    struct APIWrite: Sendable {
        var id: String
        var method: String
        var path: String
        var body: any Encodable & Sendable
        /// The minimum delay before the same Kubernetes API write is sent again.
        var resendInterval: Duration
        /// The `namespace/name` of the Gateway whose Service is written, if any.
        var owningGateway: String?
    }

    /// The minimum delay before the same Kubernetes status update is sent again.
    ///
    /// It is long, so that a status that another controller also writes flaps slowly.
    static let statusResendInterval = Duration.seconds(60)
    /// The interval at which Kubernetes events are resent, because the API server expires them after an hour.
    private static let eventResendInterval = Duration.seconds(1_200)
    static let failedWriteRetryInterval = Duration.seconds(15)

    private let source: KubernetesSourceSettings
    /// The earliest time at which each Kubernetes API write may be sent again, by the write's ID.
    private var nextSendTimesByWriteID: [String: ContinuousClock.Instant] = [:]

    init(_ source: KubernetesSourceSettings) { self.source = source }

    /// The status and event writes that are due now.
    ///
    /// `ingressKeys` has the `namespace/name` of each served Ingress.
    mutating func dueWrites(
        ingressKeys: [String],
        pendingWrites: [any PendingAPIWrite],
        diagnostics: [DynamicConfigDiagnostic],
        in objects: KubernetesObjects
    )
        -> [APIWrite]
    {
        let now = ContinuousClock.now
        nextSendTimesByWriteID = nextSendTimesByWriteID.filter { $0.value > now }
        let addresses = self.loadBalancerAddresses(in: objects)
        let statuses =
            addresses.isEmpty
            ? [] : ingressKeys.compactMap { Self.statusPatchRequest(for: objects.ingresses[$0], addresses: addresses) }
        let time = Self.currentTimestamp
        let others = pendingWrites.compactMap { $0.makeWriteIfNeeded(in: objects, timestamp: time) }
        var ids: Set<String> = []
        return (statuses + others + diagnostics.compactMap { eventCreationRequest(for: $0, in: objects) }).filter {
            nextSendTimesByWriteID[$0.id] == nil && ids.insert($0.id).inserted
        }
    }

    /// Sends a write request to the Kubernetes API server and returns the error, if any.
    mutating func send(_ write: APIWrite, using client: KubernetesClient) async -> KubernetesAPIError? {
        nextSendTimesByWriteID[write.id] = .now + write.resendInterval
        do throws(KubernetesAPIError) {
            try await client.write(write.method, write.path, write.body)
        } catch {
            // Not an error: the object was deleted (404), or another cluster member already created the event (409).
            if error.status == 404 || error.status == 409 { return nil }
            nextSendTimesByWriteID[write.id] = .now + Self.failedWriteRetryInterval
            return error
        }
        return nil
    }

    /// The current time in RFC 3339 format.
    private static var currentTimestamp: String { WallClock.now.rfc3339Timestamp + "Z" }

    // MARK: Status

    private func loadBalancerAddresses(in objects: KubernetesObjects) -> [LoadBalancerStatus.Address] {
        let texts = source.publishedService.flatMap { objects.services[$0]?.addresses } ?? source.publishedAddresses
        return Set(texts).sorted().map { IPAddress($0) == nil ? .init(hostname: $0) : .init(ip: $0) }
    }

    private static func statusPatchRequest(for ingress: Ingress?, addresses: [LoadBalancerStatus.Address]) -> APIWrite?
    {
        guard let ingress, ingress.status?.addresses != addresses else { return nil }
        let texts = addresses.compactMap { $0.ip ?? $0.hostname }
        return APIWrite(
            id: "\(ingress.metadata.uid ?? ingress.metadata.namespacedName) \(texts.joined(separator: " "))",
            method: "PATCH",
            path: "\(Ingress.collectionPath(in: ingress.metadata.namespace))/\(ingress.metadata.name)/status",
            body: ["status": LoadBalancerStatus(loadBalancer: .init(ingress: addresses))],
            resendInterval: statusResendInterval
        )
    }

    // MARK: Events

    private struct Event: Encodable {
        var metadata: [String: String]
        var involvedObject: [String: String]
        var reason: String
        var message: String
        var firstTimestamp: String
        var lastTimestamp: String
        let type = "Warning"
        let source = ["component": "apus"]
        let count = 1

        private enum CodingKeys: String, CodingKey {
            case metadata, involvedObject, reason, message, firstTimestamp, lastTimestamp, type, source, count
        }
    }

    /// Looks up the Kubernetes object named by a string such as `ingress shop/web`, and returns its metadata, API version and kind.
    private static func involvedObject(_ kindAndName: String, in objects: KubernetesObjects) -> (
        ObjectMetadata?, version: String, kind: String
    ) {
        let (key, version) = (String(kindAndName.drop { $0 != " " }.dropFirst()), "\(GatewayAPI.group)/v1")
        return switch kindAndName.prefix(while: { $0 != " " }) {
        case "ingress": (objects.ingresses[key]?.metadata, "networking.k8s.io/v1", "Ingress")
        case "configmap": (objects.configMaps[key]?.metadata, "v1", "ConfigMap")
        case "secret": (objects.secrets[key]?.metadata, "v1", "Secret")
        case "gateway": (objects.gateways[key]?.metadata, version, Gateway.name)
        case "httproute": (objects.httpRoutes[key]?.metadata, version, HTTPRoute.name)
        case "grpcroute": (objects.grpcRoutes[key]?.metadata, version, GRPCRoute.name)
        case "tlsroute": (objects.tlsRoutes[key]?.metadata, version, TLSRoute.name)
        case "tcproute": (objects.tcpRoutes[key]?.metadata, version, TCPRoute.name)
        case "udproute": (objects.udpRoutes[key]?.metadata, version, UDPRoute.name)
        case "backendtlspolicy": (objects.backendTLSPolicies[key]?.metadata, version, BackendTLSPolicy.name)
        default: (nil, "", "")
        }
    }

    private func eventCreationRequest(for diagnostic: DynamicConfigDiagnostic, in objects: KubernetesObjects)
        -> APIWrite?
    {
        let (object, version, kind) = Self.involvedObject(diagnostic.origin, in: objects)
        guard let object, let namespace = object.namespace else { return nil }
        let message = diagnostic.userMessage
        // All Apus cluster members derive the same event name, so the API server stores the event only once.
        let name = "apus.\(String(HashMixer.hash("\(object.uid ?? object.namespacedName) \(message)"), radix: 16))"
        guard nextSendTimesByWriteID[name] == nil else { return nil }
        let now = Self.currentTimestamp
        let event = Event(
            metadata: ["name": name],
            involvedObject: [
                "apiVersion": version, "kind": kind, "namespace": namespace, "name": object.name,
                "uid": object.uid ?? "",
            ],
            reason: diagnostic.isWarning ? "NotApplied" : "Refused",
            message: message,
            firstTimestamp: now,
            lastTimestamp: now
        )
        let path = "/api/v1/namespaces/\(namespace)/events"
        return APIWrite(id: name, method: "POST", path: path, body: event, resendInterval: Self.eventResendInterval)
    }
}

extension DynamicConfigDiagnostic {
    /// The error message for the Kubernetes object's author, without the internal Apus listener name and route index.
    package var userMessage: String {
        let location = keyPath.hasPrefix("listeners.") ? keyPath.drop { $0 != "]" }.dropFirst(2) : keyPath[...]
        return location.isEmpty ? message : "\(location): \(message)"
    }
}
