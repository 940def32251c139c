package import Statistics

/// A request for the state of the cluster.
package struct OverviewQuestion: Sendable, Equatable {
    /// The member whose numbers are wanted; nil for the sums of all.
    package var member: String?
    /// Pools whose backends are wanted; nil for all.
    package var pools: Set<String>?

    package init(member: String? = nil, pools: Set<String>? = nil) {
        self.member = member
        self.pools = pools
    }
}

/// A request for the course of traffic over the last quarter of an hour.
package struct CourseQuestion: Sendable, Equatable {
    /// The member whose numbers are wanted; nil for the sums of all.
    package var member: String?
    /// The backend whose traffic is wanted; nil for all traffic and that of each pool.
    package var backend: TallySubject?
    /// The time up to which the client has all, in seconds since 1970 as in the last answer.
    package var after: UInt64

    package init(member: String? = nil, backend: TallySubject? = nil, after: UInt64 = 0) {
        self.member = member
        self.backend = backend
        self.after = after
    }
}

/// The whole cluster at a moment, as one of its nodes puts it together: the body of `/v1/cluster`.
package struct Overview: Sendable, JSONRecord, TrafficDocument {
    /// The name of the node that was asked.
    package var node = ""
    /// In seconds since 1970.
    package var time = 0.0
    /// The member whose report this is; nil for the sum of all.
    package var member: String?
    /// nil without one.
    package var cluster: ClusterStatus?
    /// Every member that is remembered, by name.
    package var members: [MemberReport] = []
    /// Living members that did not answer, so that their numbers are missing.
    package var silent: [String] = []
    /// Living members whose releases do not report numbers.
    package var older: [String] = []
    package var report = NodeReport()
    /// Nil before the first rollout.
    package var rollouts: RolloutsDocument?
    /// Why the client may send no commands; nil when it may.
    var commandsRefused: String?
    /// Set where the client may ask for requests, top lists and bans.
    package internal(set) var showsPeople: Bool?

    package init() {}

    package mutating func fields(_ json: inout JSONFields) throws {
        try json.value("node", &node)
        try json.value("time", &time)
        try json.optional("member", &member)
        try json.optional("cluster", &cluster)
        try json.value("members", &members)
        try json.value("silent", &silent)
        try json.value("older", &older)
        try json.optional("commands_refused", &commandsRefused)
        try json.optional("rollouts", &rollouts)
        try json.optional("shows_clients", &showsPeople)
        try json.value("traffic", &report.traffic)
        try json.value("pools", &report.pools)
        try json.value("listeners", &report.listeners)
        try json.value("certificates", &report.certificates)
        try json.value("messages", &report.messages)
        var faults = report.faults.isEmpty ? nil : report.faults
        try json.optional("faults", &faults)
        report.faults = faults ?? []
    }
}
