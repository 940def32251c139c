package import Statistics

/// A request for the state of the cluster.
package struct OverviewQuery: Sendable, Equatable {
    /// The member to report on, or nil for cluster totals.
    package var member: String?
    /// The pools whose backends to include, or nil for all.
    package var pools: Set<String>?

    package init(member: String? = nil, pools: Set<String>? = nil) {
        self.member = member
        self.pools = pools
    }
}

/// A query for the traffic history of the last 15 minutes.
package struct TimeSeriesQuery: Sendable, Equatable {
    /// The member to report on, or nil for cluster totals.
    package var member: String?
    /// The backend to report on, or nil for total and per-pool traffic.
    package var backend: TrafficSubject?
    /// Only samples after this time are returned.
    ///
    /// It is in Unix seconds, taken from the previous response.
    package var after: UInt64

    package init(member: String? = nil, backend: TrafficSubject? = nil, after: UInt64 = 0) {
        self.member = member
        self.backend = backend
        self.after = after
    }
}

/// A snapshot of the whole cluster, aggregated by one node.
///
/// This is the body of `/v1/cluster`.
package struct ClusterOverview: Sendable, JSONRecord, TrafficDocument {
    /// The name of the responding node.
    package var node = ""
    /// The snapshot time in Unix seconds.
    package var time = 0.0
    /// The member that these statistics describe, or nil for cluster totals.
    package var member: String?
    /// The responding node's cluster membership status, or nil on a standalone node.
    package var cluster: ClusterStatus?
    /// All known members, sorted by name.
    package var members: [MemberReport] = []
    /// Live members that did not respond, so their statistics are missing.
    package var unresponsiveMembers: [String] = []
    /// Live members whose release is too old to report statistics.
    package var outdatedMembers: [String] = []
    package var report = NodeReport()
    /// The state of configuration rollouts, or nil before the first rollout.
    package var rollouts: RolloutsDocument?
    /// The reason the caller may not send commands, or nil if it may.
    var commandRejectionReason: String?
    /// True if the caller may read requests, top lists and bans, otherwise nil.
    package internal(set) var allowsClientData: Bool?

    package init() {}

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("node", &node)
        try json.value("time", &time)
        try json.optional("member", &member)
        try json.optional("cluster", &cluster)
        try json.value("members", &members)
        try json.value("silent", &unresponsiveMembers)
        try json.value("older", &outdatedMembers)
        try json.optional("commands_refused", &commandRejectionReason)
        try json.optional("rollouts", &rollouts)
        try json.optional("shows_clients", &allowsClientData)
        try json.value("traffic", &report.traffic)
        try json.value("pools", &report.pools)
        try json.value("listeners", &report.listeners)
        try json.value("certificates", &report.certificates)
        try json.value("messages", &report.messages)
        var sourceErrors = report.originErrors.isEmpty ? nil : report.originErrors
        try json.optional("faults", &sourceErrors)
        report.originErrors = sourceErrors ?? []
    }
}
