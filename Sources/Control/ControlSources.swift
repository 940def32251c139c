package import Statistics

/// The functions by which endpoints get reports and carry out commands; Node supplies them.
///
/// Control knows nothing of the data plane and the cluster: each function returns a value that was made for the answer,
/// from counters and snapshots, and may be called from any thread at any time until the server that holds it has ended.
package struct ControlSources: Sendable {
    /// The node as a whole.
    package var status: @Sendable () async -> StatusReport
    /// Every pool, in the configuration's order.
    package var pools: @Sendable () async -> [PoolReport]
    /// The backends of a pool that have this name or come from this entry; nil when there is no such pool.
    package var backends: @Sendable (_ pool: String, _ name: String) async -> [BackendReport]?
    /// What is wrong with what others than the configuration file add.
    package var faults: @Sendable () -> [OriginFault]
    /// Every member of the cluster that is remembered, this node included, by name; this node alone without a cluster.
    package var members: @Sendable () async -> [MemberReport]
    /// The cluster with its traffic now; nil when the member that is asked for is not known.
    package var overview: @Sendable (OverviewQuestion) async -> Overview?
    /// The course of traffic: its history over the last quarter of an hour.
    package var courses: @Sendable (CourseQuestion) async -> Courses
    /// Carries out a command about a backend, at once on this node and soon after on all others.
    package var override: @Sendable (BackendCommand) async -> CommandOutcome
    /// Drains this node (true) or takes that back (false).
    package var nodeDrain: @Sendable (Bool) async -> CommandOutcome
    /// Has the cluster forget a member of this name that is dead or has left.
    package var forgetMember: @Sendable (String) async -> CommandOutcome
    /// Has each member find out which others it reaches; nil at a node that takes no part in a cluster.
    package var checkMembers: @Sendable () async -> PathsReport?
    /// What operators added to pools and removed from them, by pool and address.
    package var additions: @Sendable () async -> [AdditionReport]
    /// Adds a backend to a pool or removes one, at once on this node and soon after on all others.
    package var list: @Sendable (AdditionCommand) async -> AdditionOutcome
    /// All decisions of operators that hold, by pool and backend.
    package var decisions: @Sendable () async -> [DecisionReport]
    /// Takes back all decisions about a backend, given by its pool's and its own name.
    package var takeBack: @Sendable (_ pool: String, _ backend: String) async -> CommandOutcome
    /// Names for which certificates are ordered.
    package var certificates: @Sendable () async -> [CertificateReport]
    /// Has a new certificate ordered for a name.
    package var renewCertificate: @Sendable (String) async -> CommandOutcome
    /// Reads the configuration file anew and applies it, whole or not at all.
    package var reload: @Sendable () async -> ReloadOutcome
    /// Every metric family but those of the process, which ``AdminServer`` adds itself.
    package var metrics: @Sendable () async -> [MetricFamily]
    /// Whether this node should receive traffic; asked at each probe, so it must be cheap.
    package var readiness: @Sendable () -> ReadinessReport
    /// Whether this node's host should receive traffic; asked at each probe of a health socket that its instances share, so it
    /// must be cheap.
    package var hostReadiness: @Sendable () -> HostReadinessReport
    /// Whether the process works; asked at each probe, so it must be cheap.
    package var live: @Sendable () -> Bool

    /// Nil at a node that has no such routes.
    package var bans: (any BanDesk)?
    package var requests: (any RequestDesk)?
    package var rollouts: (any RolloutDesk)?

    /// Gathers the functions; commands that none is given for are refused.
    package init(
        status: @escaping @Sendable () async -> StatusReport,
        pools: @escaping @Sendable () async -> [PoolReport],
        backends: @escaping @Sendable (_ pool: String, _ name: String) async -> [BackendReport]?,
        faults: @escaping @Sendable () -> [OriginFault] = { [] },
        members: @escaping @Sendable () async -> [MemberReport] = { [] },
        overview: @escaping @Sendable (OverviewQuestion) async -> Overview? = { _ in nil },
        courses: @escaping @Sendable (CourseQuestion) async -> Courses = { _ in Courses() },
        override: @escaping @Sendable (BackendCommand) async -> CommandOutcome = { _ in .noCommands },
        nodeDrain: @escaping @Sendable (Bool) async -> CommandOutcome = { _ in .noCommands },
        forgetMember: @escaping @Sendable (String) async -> CommandOutcome = { _ in .noCommands },
        checkMembers: @escaping @Sendable () async -> PathsReport? = { nil },
        additions: @escaping @Sendable () async -> [AdditionReport] = { [] },
        list: @escaping @Sendable (AdditionCommand) async -> AdditionOutcome = { _ in
            .unavailable("this node takes no commands")
        },
        decisions: @escaping @Sendable () async -> [DecisionReport] = { [] },
        takeBack: @escaping @Sendable (_ pool: String, _ backend: String) async -> CommandOutcome = { _, _ in
            .noCommands
        },
        certificates: @escaping @Sendable () async -> [CertificateReport] = { [] },
        renewCertificate: @escaping @Sendable (String) async -> CommandOutcome = { _ in .noCommands },
        reload: @escaping @Sendable () async -> ReloadOutcome = { .unavailable("this node takes no commands") },
        metrics: @escaping @Sendable () async -> [MetricFamily],
        readiness: @escaping @Sendable () -> ReadinessReport,
        hostReadiness: @escaping @Sendable () -> HostReadinessReport,
        live: @escaping @Sendable () -> Bool
    ) {
        self.status = status
        self.pools = pools
        self.backends = backends
        self.faults = faults
        self.members = members
        self.overview = overview
        self.courses = courses
        self.override = override
        self.nodeDrain = nodeDrain
        self.forgetMember = forgetMember
        self.checkMembers = checkMembers
        self.additions = additions
        self.list = list
        self.decisions = decisions
        self.takeBack = takeBack
        self.certificates = certificates
        self.renewCertificate = renewCertificate
        self.reload = reload
        self.metrics = metrics
        self.readiness = readiness
        self.hostReadiness = hostReadiness
        self.live = live
    }
}
