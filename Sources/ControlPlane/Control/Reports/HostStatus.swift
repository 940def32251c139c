/// The state of all instances on a node's host, the `host` object of `/v1/status`.
package struct HostStatus: Sendable, Equatable, Codable {
    /// Whether any instance is ready.
    package var ready: Bool
    /// Whether an operator has drained the host.
    package var drained: Bool
    /// Whether the host is safe to power off: it is drained, the layer 4 load balancer has had time to notice, and no
    /// instance has clients.
    package var idle: Bool
    /// The reasons why a drained host is not idle, or why an undrain is incomplete; nil if there are none.
    package var pendingReasons: [String]?

    private enum CodingKeys: String, CodingKey { case ready, drained, idle, pendingReasons = "pending" }

    package init(ready: Bool, drained: Bool, idle: Bool) {
        (self.ready, self.drained, self.idle) = (ready, drained, idle)
    }
}
