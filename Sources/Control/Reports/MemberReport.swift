/// One member of the cluster as this node sees it; an element of `/v1/members`.
package struct MemberReport: Sendable, Equatable, JSONRecord {
    package var name = ""
    package var state = State.alive
    /// Where it takes packets, as it advertises.
    package var address = ""
    package var host = ""
    /// Its number among those that share its host; nil when it was started without one.
    package var instance: Int?
    /// Its zone; nil when none is configured.
    package var zone: String?
    package var version = ""
    /// Whether it should receive traffic.
    package var ready = false
    /// Whether it takes no new work and finishes the old.
    package var draining = false
    /// When its process began, in milliseconds since 1970.
    package var epoch = 0
    /// Exchanges it is serving, as it last reported.
    package var inFlight = 0
    /// New exchanges a second it takes, as it last reported.
    package var requestsPerSecond = 0.0
    /// Seconds since its last report; nil when this node never had one.
    package var ageSeconds: Double?
    /// Seconds since it was found dead or left; nil while it lives, and from a node that does not tell.
    package var goneSeconds: Double?
    /// Whether only TCP reaches it: UDP seems to be blocked.
    package var tcpOnly = false
    /// The protocol number of gossip that it understands, which grows with releases; nil until it has told this node.
    package var protocolNumber: Int?
    /// Whether it is the node that was asked.
    package var isOwn = false

    package enum State: String, Sendable, Equatable, Codable, CaseIterable {
        case alive = "alive"
        /// Some member had no answer from it.
        case suspect = "suspect"
        /// It did not answer for long enough.
        case dead = "dead"
        /// It announced that it leaves.
        case left = "left"
    }

    /// A report to be read into.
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
        goneSeconds: Double? = nil,
        tcpOnly: Bool = false,
        protocolNumber: Int? = nil,
        isOwn: Bool = false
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
        self.goneSeconds = goneSeconds
        self.tcpOnly = tcpOnly
        self.protocolNumber = protocolNumber
        self.isOwn = isOwn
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
        try json.nullable("gone_seconds", &goneSeconds)
        try json.value("tcp_only", &tcpOnly)
        try json.nullable("protocol", &protocolNumber)
        try json.value("self", &isOwn)
    }
}

/// The body of `/v1/members`.
struct MembersDocument: Codable {
    var members: [MemberReport]

    private enum CodingKeys: String, CodingKey { case members }
}
