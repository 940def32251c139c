/// One member of the cluster as this node sees it; an element of `/v1/members`.
package struct MemberReport: Sendable, Equatable, JSONRecord {
    package var name = ""
    package var state = State.alive
    /// The member's advertised gossip address.
    package var address = ""
    package var host = ""
    /// The instance number on its host, if it was started with one.
    package var instance: Int?
    package var zone: String?
    package var version = ""
    /// Whether the member should receive traffic.
    package var ready = false
    /// Whether the member is finishing in-flight work and accepting no more.
    package var draining = false
    /// The process start time in Unix milliseconds.
    package var epoch = 0
    /// The last reported number of in-flight exchanges.
    package var inFlight = 0
    /// The last reported rate of new exchanges.
    package var requestsPerSecond = 0.0
    /// Seconds since the member's last report, or nil if none was received.
    package var ageSeconds: Double?
    /// Seconds since the member died or left.
    ///
    /// Nil if it is alive, or if not reported.
    package var secondsSinceDeparture: Double?
    /// Whether the member is reachable only over TCP, which suggests that UDP is blocked.
    package var tcpOnly = false
    /// The member's gossip protocol version, or nil until it has reported one.
    package var protocolNumber: Int?
    /// Whether this is the responding node.
    package var isLocal = false

    package enum State: String, Sendable, Equatable, Codable, CaseIterable {
        case alive = "alive"
        /// The member missed a probe.
        case suspect = "suspect"
        /// The member stayed unresponsive until the suspicion timed out.
        case dead = "dead"
        /// The member left gracefully.
        case left = "left"
    }

    package init() {}

    package init(
        name: String,
        state: State,
        address: String,
        host: String,
        instance: Int? = nil,
        zone: String? = nil,
        version: String,
        ready: Bool,
        draining: Bool = false,
        epoch: Int,
        inFlight: Int,
        requestsPerSecond: Double = 0,
        ageSeconds: Double?,
        secondsSinceDeparture: Double? = nil,
        tcpOnly: Bool = false,
        protocolNumber: Int? = nil,
        isLocal: Bool = false
    ) {
        self.name = name
        self.state = state
        self.address = address
        self.host = host
        self.instance = instance
        self.zone = zone
        self.version = version
        self.ready = ready
        self.draining = draining
        self.epoch = epoch
        self.inFlight = inFlight
        self.requestsPerSecond = requestsPerSecond
        self.ageSeconds = ageSeconds
        self.secondsSinceDeparture = secondsSinceDeparture
        self.tcpOnly = tcpOnly
        self.protocolNumber = protocolNumber
        self.isLocal = isLocal
    }

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("name", &name)
        try json.value("state", &state)
        try json.value("address", &address)
        try json.value("host", &host)
        try json.nullable("instance", &instance)
        try json.nullable("zone", &zone)
        try json.value("version", &version)
        try json.value("ready", &ready)
        try json.value("draining", &draining)
        try json.value("epoch", &epoch)
        try json.value("in_flight", &inFlight)
        try json.value("requests_per_second", &requestsPerSecond)
        try json.nullable("age_seconds", &ageSeconds)
        try json.nullable("gone_seconds", &secondsSinceDeparture)
        try json.value("tcp_only", &tcpOnly)
        try json.nullable("protocol", &protocolNumber)
        try json.value("self", &isLocal)
    }
}

/// The body of `/v1/members`.
struct MembersDocument: Codable {
    var members: [MemberReport]

    private enum CodingKeys: String, CodingKey { case members }
}
