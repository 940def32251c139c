extension ContainerGroup {
    /// Labels that name the network by which a container is reached.
    private static let networkLabels = ["apus.network", "traefik.docker.network", "traefik.swarm.network"]

    /// Where the containers that are ready listen.
    ///
    /// - Parameters:
    ///   - port: The port that a label says; nil for the one that a container lists.
    ///   - portLabel: How to say the port, for reports.
    ///   - report: Gets each container with something wrong, the label that it is about, and what to do.
    /// - Returns: Elements of `backends`.
    func backends(
        port: Int?,
        portLabel: String,
        report: (_ container: Container, _ label: String, _ message: String) -> Void
    ) -> [LabelledKeys] {
        containers.filter(\.isReady).compactMap { container in
            if port == nil, container.ports.count > 1 {
                let ports = container.ports.map(String.init).joined(separator: ", ")
                report(
                    container,
                    portLabel,
                    "is missing: the first of the ports \(ports) is used; add this label to be sure"
                )
            }
            guard let port = port ?? container.ports.first else {
                report(container, portLabel, "is missing: the container lists no port; add this label with its port")
                return nil
            }
            guard let address = address(of: container, report) else { return nil }
            var backend = LabelledKeys()
            backend.set(["name"], .text(container.name))
            backend.set(["address"], .text(Endpoint.ip(address, port: port).text))
            let beginning = "apus.backend."
            for (label, value) in container.labels.sorted(by: { $0.key < $1.key }) where label.hasPrefix(beginning) {
                let key = String(label.dropFirst(beginning.count))
                if ListedBackend.keys.contains(key), !AllowedKeys.backendLabels.contains(key) {
                    report(container, label, "is ignored, because a backend has its container's address; remove it")
                } else {
                    backend.set([key], .text(value), by: label)
                }
            }
            return backend
        }
    }

    /// The container's address in a network that a label names, or in the first one that this node is in, too.
    private func address(
        of container: Container,
        _ report: (_ container: Container, _ label: String, _ message: String) -> Void
    ) -> String? {
        let places = container.networks.map(\.name).joined(separator: ", ")
        guard let label = Self.networkLabels.first(where: { container.labels[$0] != nil }) else {
            let shared = container.networks.first(where: \.isShared)
            if shared == nil {
                let networks = places.isEmpty ? "no network" : "networks that this node is not in (\(places))"
                report(container, "", "is in \(networks); connect both to one")
            }
            return shared?.address
        }
        // Compose puts its project's name before that of a network.
        let name = container.labels[label] ?? ""
        let names = [name, "\(container.service?.project ?? "")_\(name)"]
        let named = names.lazy.compactMap { name in container.networks.first { $0.name == name } }.first
        if named == nil { report(container, label, "names no network of the container; its networks are \(places)") }
        return named?.address
    }
}
