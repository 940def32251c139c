/// A container as reported by the Docker-compatible engine.
package struct Container: Sendable, Equatable {
    package struct Network: Sendable, Equatable {
        package var name: String
        /// The container's address on this network.
        package var address: String
        /// Whether this node is also attached to the network.
        package var isSharedWithNode: Bool

        package init(name: String, address: String, isSharedWithNode: Bool) {
            (self.name, self.address, self.isSharedWithNode) = (name, address, isSharedWithNode)
        }
    }

    /// The container name, such as `shop-web-1`.
    package var name: String
    package var labels: [String: String]
    package var networks: [Network]
    /// The exposed TCP ports, in ascending order.
    package var exposedTCPPorts: [Int]
    /// Whether the container is running and passes its health check, if it has one.
    package var isReady: Bool
    /// The creation time in Unix seconds.
    package var creationTime: Int

    package init(
        name: String,
        labels: [String: String],
        networks: [Network],
        exposedTCPPorts: [Int],
        isReady: Bool,
        creationTime: Int
    ) {
        self.name = name
        self.labels = labels
        self.networks = networks
        self.exposedTCPPorts = exposedTCPPorts
        self.isReady = isReady
        self.creationTime = creationTime
    }
}

extension Container {
    /// The Docker Compose project and service, if any.
    var composeService: (project: String, name: String)? {
        guard let project = labels["com.docker.compose.project"], let name = labels["com.docker.compose.service"] else {
            return nil
        }
        return (project, name)
    }

    /// Whether `docker compose run` created the container; it then has its service's labels but serves no traffic.
    var isComposeOneOff: Bool { labels["com.docker.compose.oneoff"]?.lowercased() == "true" }

    /// The container's display name in error messages.
    var displayName: String { "container \(name)" }
}
