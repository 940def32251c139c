package import ApusConfiguration
import Certificates
import Cluster
import Discovery
import Glibc
package import Kubernetes
import ServiceLifecycle

/// Has the node serve the Ingresses and Gateways of Kubernetes, as long as it runs.
struct IngressService: Service {
    private let controller: IngressController
    private let node: IngressController.Node

    /// Nil where the configuration names no API server.
    init?(_ part: Node.ClusterPart, reload: Reload, discovery: Discovery, cluster: ClusterService?) {
        guard let controller = part.ingresses else { return nil }
        self.controller = controller
        var node = IngressController.Node(
            name: part.name,
            file: { reload.file },
            supply: { discovery.supply($0) },
            apply: { await reload.use(ingresses: $0) },
            faults: { reload.allFaults }
        )
        if let cluster, part.configuration.sharesSecrets {
            node.ask = { question, member in
                var answers: [String: [UInt8]] = [:]
                for reply in await cluster.inquire(question, of: member.map { [$0] }) {
                    if case .answered(let bytes) = reply.outcome { answers[reply.member] = bytes }
                }
                return answers
            }
        }
        self.node = node
    }

    func run() async throws { await cancelWhenGracefulShutdown { await self.controller.run(for: self.node) } }
}

extension Node {
    /// Bytes of an answer of an API server: 500 objects of a size that hardly any has.
    private static let objectListMax = 128 << 20

    /// Nil where the configuration names no API server.
    static func ingressController(for configuration: Configuration) -> IngressController? {
        let checks = IngressController.Checks(
            regex: { self.validateRegularExpression($0) },
            isUsable: { self.validateFile(.suppliedCertificate($0), isStrict: false).allSatisfy(\.isWarning) }
        )
        return configuration.kubernetes.map { IngressController($0, server: self.apiServer(of: $0), checks: checks) }
    }

    package static func apiServer(of source: KubernetesSource) -> APIServer {
        let client = SourceClient(trusting: source.authorities)
        return APIServer(source, variable: { getenv($0).map { String(cString: $0) } }) { asked throws(APIFailure) in
            guard let address = WebAddress(asked.url) else { throw APIFailure("has an address that is no URL") }
            let request = HTTPClient.Request(
                method: asked.method,
                address,
                fields: asked.fields,
                body: asked.body,
                timeout: asked.timeout,
                sizeMax: self.objectListMax,
                // To write a status or an event twice does no harm.
                mayRepeat: true,
                piece: asked.piece
            )
            do throws(HTTPClient.Failure) {
                let answer = try await client.send(request)
                return (answer.status, answer.body)
            } catch {
                throw APIFailure("gives no answer: \(error.text)")
            }
        }
    }
}

extension Configuration {
    /// Whether members may be told secrets, which only a cluster with a key hides from others.
    var sharesSecrets: Bool { if case .keyFile? = self.cluster?.security { true } else { false } }
}
