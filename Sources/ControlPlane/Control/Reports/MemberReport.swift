package import Gossip

/// One member of the cluster as this node sees it; an element of `/v1/members`.
package struct MemberReport: Sendable, Equatable, JSONFieldCodable {
    package var name = ""
    package var state = State.alive
    /// The member's advertised gossip address.
    package var address = ""
    package var host = ""
    /// The member's number among the Apus instances on its host, if it was started with one.
    package var instanceNumber: Int?
    package var zone: String?
    package var version = ""
    /// Whether the member should receive traffic.
    package var ready = false
    /// Whether the member is finishing in-flight work and accepting no more.
    package var draining = false
    /// The process start time in Unix milliseconds.
    package var startUnixMilliseconds = 0
    /// The last reported number of in-flight exchanges.
    package var inFlight = 0
    /// The last reported rate of new exchanges.
    package var requestsPerSecond = 0.0
    /// Seconds since this node last received a gossip message from the member, or nil if it has received none.
    package var secondsSinceLastReport: Double?
    /// Seconds since the member died or left.
    ///
    /// Nil if it is alive, or if not reported.
    package var secondsSinceDeparture: Double?
    /// Whether the member is reachable only over TCP, which suggests that UDP is blocked.
    package var isReachableOnlyOverTCP = false
    /// The member's gossip protocol version, or nil until it has reported one.
    package var gossipProtocolVersion: Int?
    /// A letter that is the same for members with the same configuration; nil if unknown, or if the member is not live.
    package var configuration: String?
    /// Whether this is the responding node.
    package var isLocal = false

    package enum State: String, Sendable, Equatable, Codable, CaseIterable {
        case alive = "alive"
        /// The member missed a failure detector probe and may be down.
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
        instanceNumber: Int? = nil,
        zone: String? = nil,
        version: String,
        ready: Bool,
        draining: Bool = false,
        startUnixMilliseconds: Int,
        inFlight: Int,
        requestsPerSecond: Double = 0,
        secondsSinceLastReport: Double?,
        secondsSinceDeparture: Double? = nil,
        isReachableOnlyOverTCP: Bool = false,
        gossipProtocolVersion: Int? = nil,
        isLocal: Bool = false
    ) {
        self.name = name
        self.state = state
        self.address = address
        self.host = host
        self.instanceNumber = instanceNumber
        self.zone = zone
        self.version = version
        self.ready = ready
        self.draining = draining
        self.startUnixMilliseconds = startUnixMilliseconds
        self.inFlight = inFlight
        self.requestsPerSecond = requestsPerSecond
        self.secondsSinceLastReport = secondsSinceLastReport
        self.secondsSinceDeparture = secondsSinceDeparture
        self.isReachableOnlyOverTCP = isReachableOnlyOverTCP
        self.gossipProtocolVersion = gossipProtocolVersion
        self.isLocal = isLocal
    }

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("name", &name)
        try json.field("state", &state)
        try json.field("address", &address)
        try json.field("host", &host)
        try json.nullableField("instance", &instanceNumber)
        try json.nullableField("zone", &zone)
        try json.field("version", &version)
        try json.field("ready", &ready)
        try json.field("draining", &draining)
        try json.field("epoch", &startUnixMilliseconds)
        try json.field("in_flight", &inFlight)
        try json.field("requests_per_second", &requestsPerSecond)
        try json.nullableField("age_seconds", &secondsSinceLastReport)
        try json.nullableField("gone_seconds", &secondsSinceDeparture)
        try json.field("tcp_only", &isReachableOnlyOverTCP)
        try json.nullableField("protocol", &gossipProtocolVersion)
        try json.nullableField("configuration", &configuration)
        try json.field("self", &isLocal)
    }
}

/// The body of `/v1/members`.
struct MembersDocument: Codable {
    var members: [MemberReport]

    private enum CodingKeys: String, CodingKey { case members }
}

extension MemberReport {
    /// Creates the report of a member that gossip does not list, but whose host a `single_active` pool has saved.
    package init(unlisted name: String, host: String) {
        self.init()
        (self.name, self.host, state) = (name, host, .dead)
    }

    package var isUnlisted: Bool { state == .dead && address.isEmpty }

    /// The time since a dead member's last report or since it was declared dead, whichever is longer.
    package var unreachableSeconds: Double? { [secondsSinceDeparture, secondsSinceLastReport].compactMap { $0 }.max() }

    /// Classifies the member; it counts as gone if it is dead for an unknown time.
    package var presence: MemberPresence {
        let longest: Double = MemberPresence.lostPeriod / .seconds(1)
        return MemberPresence(
            MemberState.allCases.first { $0.name == state.rawValue } ?? .dead,
            absence: .seconds(min(unreachableSeconds ?? longest, longest))
        )
    }
}
