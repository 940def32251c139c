package import ApusConfiguration
import Base
import Cluster
import Discovery
import Glibc
import HTTPClient
package import Kubernetes
import ServiceLifecycle
import TLS

/// Keeps the node's configuration in sync with Kubernetes Ingresses and Gateways.
struct KubernetesSyncService: Service {
    private let controller: IngressController
    private let callbacks: IngressController.NodeCallbacks

    /// Creates the service, or returns nil if Kubernetes is not configured.
    init?(_ context: Node.ClusterContext, reload: ConfigurationReloader, discovery: Discovery, cluster: ClusterService?)
    {
        guard let controller = context.ingressController else { return nil }
        self.controller = controller
        var node = IngressController.NodeCallbacks(
            memberName: context.name,
            fileConfiguration: { reload.fileConfiguration },
            supplyBackendLists: { discovery.replaceKubernetesBackendLists($0) },
            applySourceState: { await reload.tryUpdate(ingresses: $0) },
            diagnostics: { reload.allDynamicSourceErrors }
        )
        node.stateFileProblems = context.directory.problems
        if let cluster, context.configuration.canSendSecretsToMembers {
            node.queryMembers = { query, member in
                var responses: [String: [UInt8]] = [:]
                for reply in await cluster.queryPeers(query, named: member.map { [$0] }) {
                    if case .responded(let bytes) = reply.outcome { responses[reply.memberName] = bytes }
                }
                return responses
            }
        }
        self.callbacks = node
    }

    func run() async throws { await cancelWhenGracefulShutdown { await self.controller.run(for: self.callbacks) } }
}

extension Node {
    /// The maximum size in bytes of a Kubernetes API server response, enough for 500 unusually large objects.
    private static let maxKubernetesResponseSize = 128 << 20

    /// Creates the Ingress controller, or returns nil if Kubernetes is not configured.
    static func ingressController(for configuration: Configuration, instance: Int? = nil) -> IngressController? {
        let checks = IngressController.Validators(
            checkRegex: { self.regularExpressionError($0) },
            certificateHostnames: {
                self.validateFile(.suppliedCertificate($0), isStrict: false).allSatisfy(\.isWarning)
                    ? $0.coveredNames : nil
            },
            isCABundleUsable: { pem in
                var trust = InMemoryBackendTLSMaterial(name: "ca.crt")
                trust.caCertificates = pem
                return self.validateFile(.suppliedTrust(trust), isStrict: false).allSatisfy(\.isWarning)
            },
            nextCRLExpiry: { $0.nextCRLExpiry(from: Int(time(nil))) },
            nextValidityChange: { $0.nextValidityChange(from: Int(time(nil))) }
        )
        return configuration.kubernetes.map {
            // The file is named after the class, since a pod's name need not outlive its volume.
            let path: String = StateFile.path(
                "ingress-hosts",
                node: $0.ingressClassName,
                suffix: (instance.map { "-\($0)" } ?? "") + ".json",
                in: configuration.node.stateDirectory
            )
            return IngressController(
                $0,
                apiClient: self.kubernetesClient(of: $0),
                validators: checks,
                reservationFile: path
            )
        }
    }

    package static func kubernetesClient(of source: KubernetesSourceSettings) -> KubernetesClient {
        let client = SourceAPIClient(trusting: source.caFile)
        return KubernetesClient(source, variable: { getenv($0).map { String(cString: $0) } }) {
            apiRequest throws(KubernetesAPIError) in
            guard let address = HTTPURL(apiRequest.url) else { throw KubernetesAPIError("has an invalid URL") }
            let request = HTTPClient.Request(
                method: apiRequest.method,
                address,
                headers: apiRequest.headers,
                body: apiRequest.body,
                timeout: apiRequest.timeout,
                maxSize: self.maxKubernetesResponseSize,
                // Retrying is safe, since writing an Ingress status or a Kubernetes event twice is harmless.
                isRetryable: true,
                onBodyChunk: apiRequest.onResponseChunk
            )
            do throws(HTTPClient.Failure) {
                let response = try await client.send(request)
                return (response.status, response.body)
            } catch {
                throw KubernetesAPIError("does not respond: \(error.text)")
            }
        }
    }
}

extension Configuration {
    /// Whether secrets may be sent to other members, which requires an encrypted cluster.
    var canSendSecretsToMembers: Bool { if case .keyFile? = self.cluster?.security { true } else { false } }
}
