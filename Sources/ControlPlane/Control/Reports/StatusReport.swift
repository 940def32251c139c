package import Statistics

/// A node's status, the body of `/v1/status`.
package struct StatusReport: Sendable, Equatable, JSONFieldCodable {
    package var name = ""
    /// The node's number among the Apus instances on its host, if it was started with one.
    package var instanceNumber: Int?
    package var version = ""
    /// Whether the node should receive traffic.
    package var ready = false
    /// Whether the node is finishing in-flight work and accepting no more.
    package var draining = false
    /// The readiness checks by name.
    package var readinessChecks: [String: ReadinessReport.Check] = [:]
    /// Seconds since the node started.
    package var uptimeSeconds = 0.0
    /// The number of in-flight exchanges.
    package var inFlight = 0
    /// The number of live members including this node, which is 1 on a standalone node.
    package var memberCount = 0
    /// The node's cluster membership status, or nil on a standalone node.
    package var cluster: ClusterStatus?
    /// The readiness and drain state of the node's host.
    package var host: HostStatus?
    /// The listeners with the addresses they are bound to.
    package var listeners: [ListenerAddress] = []
    /// The chosen backends of `single_active` pools by pool name, or nil if there are no such pools.
    package var activeBackends: [String: ActiveBackendReport]?

    package struct ListenerAddress: Sendable, Equatable, Codable {
        package var name: String
        /// The bound address (`127.0.0.1:8080`, `[::1]:8080` or `unix:/path`): never port 0.
        package var address: String

        private enum CodingKeys: String, CodingKey { case name, address }

        package init(name: String, address: String) {
            self.name = name
            self.address = address
        }
    }

    package init() {}

    /// Creates a report, taking `ready` and `checks` from `readiness`.
    package init(
        name: String,
        instanceNumber: Int?,
        version: String,
        draining: Bool,
        readiness: ReadinessReport,
        uptimeSeconds: Double,
        inFlight: Int,
        memberCount: Int,
        cluster: ClusterStatus? = nil,
        listeners: [ListenerAddress]
    ) {
        self.name = name
        self.instanceNumber = instanceNumber
        self.version = version
        self.ready = readiness.ready
        self.draining = draining
        self.readinessChecks = readiness.checks
        self.uptimeSeconds = uptimeSeconds
        self.inFlight = inFlight
        self.memberCount = memberCount
        self.cluster = cluster
        self.listeners = listeners
    }

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("name", &name)
        try json.nullableField("instance", &instanceNumber)
        try json.field("version", &version)
        try json.field("ready", &ready)
        try json.field("draining", &draining)
        try json.field("checks", &readinessChecks)
        try json.field("uptime_seconds", &uptimeSeconds)
        try json.field("in_flight", &inFlight)
        try json.field("members", &memberCount)
        try json.nullableField("cluster", &cluster)
        try json.field("listeners", &listeners)
        try json.optionalField("host", &host)
        try json.optionalField("active", &activeBackends)
    }
}
