package import Statistics

/// A request for the state of the cluster.
package struct ClusterOverviewQuery: Sendable, Equatable {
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
    package var backend: TrafficStatsKey?
    /// Only data points after this time, in Unix seconds, are returned.
    ///
    /// Clients take the value from the previous response.
    package var afterTimestamp: UInt64

    package init(member: String? = nil, backend: TrafficStatsKey? = nil, afterTimestamp: UInt64 = 0) {
        self.member = member
        self.backend = backend
        self.afterTimestamp = afterTimestamp
    }
}

/// A snapshot of the whole cluster, aggregated by one node.
///
/// This is the body of `/v1/cluster`.
package struct ClusterOverview: Sendable, JSONFieldCodable, TrafficStatsDocument {
    /// The name of the responding node.
    package var respondingNode = ""
    /// The snapshot time in Unix seconds.
    package var snapshotUnixSeconds = 0.0
    /// The member that these statistics describe, or nil for cluster totals.
    package var selectedMember: String?
    /// The responding node's cluster membership status, or nil on a standalone node.
    package var cluster: ClusterStatus?
    /// All known members, sorted by name.
    package var members: [MemberReport] = []
    /// Live members that did not respond, so their statistics are missing.
    package var unresponsiveMembers: [String] = []
    package var report = NodeReport()
    /// What needs attention, or nil until it has been determined.
    package internal(set) var problems: [ClusterProblem]?
    /// The names of the pools that have a problem, worst first, or nil until they have been determined.
    var troubledPools: [String]?
    /// The state of configuration rollouts, or nil before the first rollout.
    package var rollouts: RolloutsDocument?
    /// Why the admin API client may not send commands, such as draining a backend; nil if it may.
    var commandRejectionReason: String?
    /// True if the admin API client may see sampled requests, top clients and bans; otherwise nil.
    package internal(set) var mayRevealClientData: Bool?

    package init() {}

    package mutating func encodeOrDecodeFields(_ json: inout JSONFieldCoder) throws {
        try json.field("node", &respondingNode)
        try json.field("time", &snapshotUnixSeconds)
        try json.optionalField("member", &selectedMember)
        try json.optionalField("cluster", &cluster)
        try json.field("members", &members)
        try json.field("silent", &unresponsiveMembers)
        // Always empty, but API clients require the key.
        var older: [String] = []
        try json.field("older", &older)
        try json.optionalField("commands_refused", &commandRejectionReason)
        try json.optionalField("rollouts", &rollouts)
        try json.optionalField("shows_clients", &mayRevealClientData)
        try json.optionalField("problems", &problems)
        try json.optionalField("troubled_pools", &troubledPools)
        try json.field("traffic", &report.traffic)
        try json.optionalField("cache", &report.cache)
        try json.field("pools", &report.pools)
        try json.field("listeners", &report.listeners)
        try json.field("certificates", &report.certificates)
        try json.field("messages", &report.recentLogMessages)
        var sourceErrors = report.sourceDiagnostics.isEmpty ? nil : report.sourceDiagnostics
        try json.optionalField("faults", &sourceErrors)
        report.sourceDiagnostics = sourceErrors ?? []
    }
}
