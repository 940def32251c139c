/// A container as its engine lists it.
package struct Container: Sendable, Equatable {
    package struct Network: Sendable, Equatable {
        package var name: String
        /// The container's address there.
        package var address: String
        /// Whether this node is in it, too.
        package var isShared: Bool

        package init(name: String, address: String, isShared: Bool) {
            (self.name, self.address, self.isShared) = (name, address, isShared)
        }
    }

    /// Such as `shop-web-1`.
    package var name: String
    package var labels: [String: String]
    package var networks: [Network]
    /// The TCP ports that its image or whoever started it names, the lowest first.
    package var ports: [Int]
    /// Whether it runs, and its health check, if it has one, says that it works.
    package var isReady: Bool
    /// Seconds since 1970 when it was made.
    package var created: Int

    package init(
        name: String,
        labels: [String: String],
        networks: [Network],
        ports: [Int],
        isReady: Bool,
        created: Int
    ) {
        self.name = name
        self.labels = labels
        self.networks = networks
        self.ports = ports
        self.isReady = isReady
        self.created = created
    }
}

extension Container {
    /// Its project and its service, where Docker Compose has made it.
    var service: (project: String, name: String)? {
        guard let project = labels["com.docker.compose.project"], let name = labels["com.docker.compose.service"] else {
            return nil
        }
        return (project, name)
    }

    /// Whether it is one of `docker compose run`, which has the labels of its service and serves nobody.
    var isOneOff: Bool { labels["com.docker.compose.oneoff"]?.lowercased() == "true" }

    /// What messages call it.
    var origin: String { "container \(name)" }
}
