import Base
import ConfigurationReader

extension ContainerReplicaGroup {
    /// Labels that name the network by which a container is reached.
    private static let networkSelectionLabels = ["apus.network", "traefik.docker.network", "traefik.swarm.network"]

    /// Builds the backends for the ready containers.
    ///
    /// - Parameters:
    ///   - port: The port set by a label; nil uses the container's exposed port.
    ///   - portLabelName: The label that sets the port, for messages.
    ///   - reportProblem: Called with the container, label and message of each problem.
    /// - Returns: The entries of `backends`.
    func backends(
        port: Int?,
        portLabelName: String,
        reportProblem: (_ container: Container, _ label: String, _ message: String) -> Void
    ) -> [LabelDefinedSettings] {
        containers.filter(\.isReady).compactMap { container in
            if port == nil, container.exposedTCPPorts.count > 1 {
                let ports = container.exposedTCPPorts.map(String.init).joined(separator: ", ")
                reportProblem(
                    container,
                    portLabelName,
                    "is missing: using the first of the ports \(ports); add this label to choose one"
                )
            }
            guard let port = port ?? container.exposedTCPPorts.first else {
                reportProblem(
                    container,
                    portLabelName,
                    "is missing: the container exposes no port; add this label with its port"
                )
                return nil
            }
            guard let address = address(of: container, reportProblem) else { return nil }
            var backend = LabelDefinedSettings()
            backend.set(["name"], .text(container.name))
            backend.set(["address"], .text(Endpoint.ip(address, port: port).text))
            let beginning = "apus.backend."
            for (label, value) in container.labels.sorted(by: { $0.key < $1.key }) where label.hasPrefix(beginning) {
                let key = String(label.dropFirst(beginning.count))
                if ConfigFragmentSection.backendKeys.contains(key),
                    !AllowedConfigurationKeys.forBackendLabels.contains(key)
                {
                    reportProblem(
                        container,
                        label,
                        "is ignored, because backends always use their container's address; remove it"
                    )
                } else {
                    backend.set([key], .text(value), fromLabel: label)
                }
            }
            return backend
        }
    }

    /// The container's address on the network named by a label, or else on the first network shared with this node.
    private func address(
        of container: Container,
        _ reportProblem: (_ container: Container, _ label: String, _ message: String) -> Void
    ) -> String? {
        let networkNames = container.networks.map(\.name).joined(separator: ", ")
        guard let label = Self.networkSelectionLabels.first(where: { container.labels[$0] != nil }) else {
            let shared = container.networks.first(where: \.isSharedWithNode)
            if shared == nil {
                let networks =
                    networkNames.isEmpty ? "no network" : "networks that this node is not in (\(networkNames))"
                reportProblem(container, "", "is in \(networks); attach the container and Apus to the same network")
            }
            return shared?.address
        }
        // Compose prefixes network names with the project name.
        let name = container.labels[label] ?? ""
        let names = [name, "\(container.composeService?.project ?? "")_\(name)"]
        let named = names.lazy.compactMap { name in container.networks.first { $0.name == name } }.first
        if named == nil {
            reportProblem(container, label, "names no network of the container; its networks are \(networkNames)")
        }
        return named?.address
    }
}
