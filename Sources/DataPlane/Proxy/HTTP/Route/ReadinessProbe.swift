/// Identifies a series of readiness probes: who sends them, and for which service.
package struct ReadinessProbe: Hashable, Sendable {
    /// The resource that a load balancer probes.
    package enum Target: Hashable, Sendable {
        case node
        case pool(String)
        /// A route with `respond: readiness`, by its position in a listener.
        case route(listener: String, group: Int, index: Int)
    }

    /// The load balancer's IP address, or nil on a Unix socket.
    package let address: String?
    package let target: Target
    /// Whether the host's instances share the socket, so that the probe passes while any of them is ready.
    package let isSocketShared: Bool

    package init(from address: String?, of target: Target, isSocketShared: Bool) {
        self.address = address
        self.target = target
        self.isSocketShared = isSocketShared
    }
}
