import ApusConfiguration
import ArgumentParser
import Base
import Kubernetes
import Node
import Terminal

/// `apus prepare-pod`: fetches the cluster key and zone from Kubernetes before a node starts.
struct PreparePodCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "prepare-pod",
        abstract: "Write the cluster key and zone for a node in a Kubernetes pod.",
        discussion: """
            It runs in an init container, and writes cluster.key and pod.yaml, which the configuration includes. \
            If the Secret has no key, one is generated.
            """,
        shouldDisplay: false
    )

    @Option(help: "The Secret, in the pod's namespace, that stores the cluster key.")
    var secret: String

    @Option(help: "The Kubernetes Node that the pod runs on.")
    var node: String

    @Argument(help: "The directory to write cluster.key and pod.yaml to.", completion: .directory)
    var directory: String

    func run() async throws {
        let server = Node.kubernetesClient(of: KubernetesSourceSettings(listenerNames: []))
        let path = KubernetesSourceSettings.serviceAccountDirectory + "/namespace"
        guard let file = try? FileContents(path: path, maxSize: 256) else {
            Console.printError("error: \(path) cannot be read; run this in a pod that has a service account")
            throw ExitStatus.failed
        }
        do {
            let namespace = String(decoding: file.bytes, as: UTF8.self).trimmed
            let keys = try await server.clusterKeys(
                inSecret: secret,
                namespace: namespace,
                keyIfMissing: KeygenCommand.generateClusterKey()
            )
            let settings = try await server.zone(ofNode: node).map { "node: {zone: \"\($0)\"}\n" } ?? "{}\n"
            try FileOperations.replaceAtomically("\(directory)/cluster.key", with: keys, isPrivate: true)
            try FileOperations.replaceAtomically("\(directory)/pod.yaml", with: Array(settings.utf8))
        } catch {
            let reason =
                (error as? KubernetesAPIError).map { "the API server \($0.message)" } ?? "\(directory): \(error)"
            Console.printError("error: \(reason)")
            throw ExitStatus.failed
        }
    }
}
