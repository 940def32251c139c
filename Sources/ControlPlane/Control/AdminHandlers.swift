package import Caching
package import Statistics

/// The callbacks through which admin endpoints get reports and execute commands, supplied by the Node module.
///
/// Control does not depend on the data plane or the cluster. Each callback builds its result from counters and
/// snapshots, and may be called from any thread until the server has stopped.
package struct AdminHandlers: Sendable {
    /// Returns the node's status.
    package var status: @Sendable () async -> StatusReport
    /// Returns a report for every pool, in configuration order.
    package var pools: @Sendable () async -> [PoolReport]
    /// Returns a pool's backends that have this name or were resolved from the entry with this name; nil for an unknown pool.
    package var findBackendReports: @Sendable (_ pool: String, _ name: String) async -> [BackendReport]?
    /// Returns the errors of configuration sources other than the main file.
    package var configurationSourceErrors: @Sendable () -> [ConfigurationSourceDiagnostic]
    /// Returns all known members including this node, sorted by name.
    ///
    /// A standalone node lists only itself.
    package var members: @Sendable () async -> [MemberReport]
    /// Returns the cluster's current state and traffic, or nil if the requested member is unknown.
    package var clusterOverview: @Sendable (ClusterOverviewQuery) async -> ClusterOverview?
    /// Returns the traffic history of the last 15 minutes.
    package var timeSeries: @Sendable (TimeSeriesQuery) async -> TimeSeriesSet
    /// Applies a backend override on this node and propagates it to the cluster.
    package var applyBackendOverride: @Sendable (BackendOverrideCommand) async -> AdminCommandOutcome
    /// Drains (true) or undrains (false) this node.
    package var setNodeDrain: @Sendable (Bool) async -> AdminCommandOutcome
    /// Removes a dead or departed member from the cluster's member list.
    package var forgetMember: @Sendable (String) async -> AdminCommandOutcome
    /// Checks connectivity between all members.
    ///
    /// Returns nil on a standalone node.
    package var checkConnectivity: @Sendable () async -> ConnectivityReport?
    /// Returns the backends that operators added or removed, sorted by pool and address.
    package var backendListOverrides: @Sendable () async -> [BackendListOverrideReport]
    /// Adds or removes a backend on this node and propagates the change to the cluster.
    package var changeBackendList: @Sendable (AddRemoveBackendCommand) async -> AddRemoveBackendOutcome
    /// Returns all active operator overrides, such as backend drains and weights, sorted by pool and backend.
    package var backendOverrides: @Sendable () async -> [BackendOverrideReport]
    /// Removes all overrides of a backend.
    package var removeOverrides: @Sendable (_ pool: String, _ backend: String) async -> AdminCommandOutcome
    /// Returns the certificate status of each ACME-managed domain name.
    package var certificates: @Sendable () async -> [CertificateReport]
    /// Orders a new ACME certificate for a domain name.
    package var renewCertificate: @Sendable (String) async -> AdminCommandOutcome
    /// Reloads the configuration file atomically.
    package var reload: @Sendable () async -> ReloadOutcome
    /// Returns all metric families except the process metrics, which ``AdminServer`` adds.
    package var metrics: @Sendable () async -> [MetricFamily]
    /// Whether this node should receive traffic.
    ///
    /// Called on every probe, so it must be cheap.
    package var readiness: @Sendable () -> ReadinessReport
    /// Whether this host should receive traffic.
    ///
    /// Called on every probe of the health socket that its instances share, so it must be cheap.
    package var hostReadiness: @Sendable () -> HostReadinessReport
    /// Returns the result of the liveness probe.
    ///
    /// Called on every probe, so it must be cheap.
    package var isLive: @Sendable () -> Bool

    /// Returns whether a pool has a usable backend on this node; nil for an unknown pool.
    ///
    /// Called on every probe of a pool, so it must be cheap.
    package var hasUsableBackend: @Sendable (_ pool: String) -> Bool? = { _ in nil }

    /// Drains (true) or undrains (false) all instances on this node's host.
    package var setHostDrain: @Sendable (Bool) async -> AdminCommandOutcome = { _ in .unsupported }

    /// Returns why members have not stored a backend's overrides, by member, or nil if all have.
    package var unconfirmedMembers: @Sendable (_ pool: String, _ backend: String) async -> [String: String]? = { _, _ in
        nil
    }

    /// Returns the number of on-demand names in each state, or nil if `on_demand` is not configured.
    package var onDemandCounts: @Sendable () async -> [String: Int]? = { nil }
    /// Returns the certificate that visitors of a name get, or its order; nil if nothing is stored about the name.
    package var certificate: @Sendable (String) async -> CertificateReport? = { _ in nil }
    /// Returns why the last visit to an on-demand name started no order, if the node remembers it.
    package var onDemandRejection: @Sendable (String) async -> String? = { _ in nil }
    /// Returns the first on-demand names in a state that sort after a name.
    package var onDemandNames: @Sendable (_ state: String, _ after: String, _ limit: Int) async -> [CertificateReport] =
        { _, _, _ in [] }

    /// Returns the state of a pool's backends on this node, without counters; nil for an unknown pool.
    package var poolState: @Sendable (_ pool: String) async -> PoolReport? = { _ in nil }
    /// Queries all members for the state of a backend; nil for an unknown pool.
    package var backendStatus: @Sendable (_ pool: String, _ backend: String) async -> BackendStatus? = { _, _ in nil }

    /// The handler for the `/v1/bans` endpoints, or nil to disable them.
    package var banCommandHandler: (any BanCommandHandler)?
    package var requestInspector: (any LiveTrafficInspector)?
    package var rolloutCommandHandler: (any RolloutCommandHandler)?
    /// Explains how the node would handle a request, or throws `InvalidDryRunQueryError`.
    package var explainRequest: (@Sendable (RequestDryRunQuery) async throws -> RequestDryRunReport)?
    /// Compares the configurations of all members.
    package var compareConfigurations: @Sendable () async -> ConfigurationDiff = { ConfigurationDiff() }
    /// Purges cached responses on all members, and waits for their confirmations.
    package var purge: (@Sendable ([PurgeKey]) async -> PurgeReport)?

    /// Creates the handlers.
    ///
    /// Commands without a handler are rejected.
    package init(
        status: @escaping @Sendable () async -> StatusReport,
        pools: @escaping @Sendable () async -> [PoolReport],
        backends: @escaping @Sendable (_ pool: String, _ name: String) async -> [BackendReport]?,
        configurationSourceErrors: @escaping @Sendable () -> [ConfigurationSourceDiagnostic] = { [] },
        members: @escaping @Sendable () async -> [MemberReport] = { [] },
        clusterOverview: @escaping @Sendable (ClusterOverviewQuery) async -> ClusterOverview? = { _ in nil },
        timeSeries: @escaping @Sendable (TimeSeriesQuery) async -> TimeSeriesSet = { _ in TimeSeriesSet() },
        applyBackendOverride: @escaping @Sendable (BackendOverrideCommand) async -> AdminCommandOutcome = { _ in
            .unsupported
        },
        setNodeDrain: @escaping @Sendable (Bool) async -> AdminCommandOutcome = { _ in .unsupported },
        forgetMember: @escaping @Sendable (String) async -> AdminCommandOutcome = { _ in .unsupported },
        checkConnectivity: @escaping @Sendable () async -> ConnectivityReport? = { nil },
        backendListOverrides: @escaping @Sendable () async -> [BackendListOverrideReport] = { [] },
        changeBackendList: @escaping @Sendable (AddRemoveBackendCommand) async -> AddRemoveBackendOutcome = { _ in
            .unavailable("this node does not accept commands")
        },
        backendOverrides: @escaping @Sendable () async -> [BackendOverrideReport] = { [] },
        removeOverrides: @escaping @Sendable (_ pool: String, _ backend: String) async -> AdminCommandOutcome = {
            _,
            _ in
            .unsupported
        },
        certificates: @escaping @Sendable () async -> [CertificateReport] = { [] },
        renewCertificate: @escaping @Sendable (String) async -> AdminCommandOutcome = { _ in .unsupported },
        reload: @escaping @Sendable () async -> ReloadOutcome = { .unavailable("this node does not accept commands") },
        metrics: @escaping @Sendable () async -> [MetricFamily],
        readiness: @escaping @Sendable () -> ReadinessReport,
        hostReadiness: @escaping @Sendable () -> HostReadinessReport,
        isLive: @escaping @Sendable () -> Bool
    ) {
        self.status = status
        self.pools = pools
        self.findBackendReports = backends
        self.configurationSourceErrors = configurationSourceErrors
        self.members = members
        self.clusterOverview = clusterOverview
        self.timeSeries = timeSeries
        self.applyBackendOverride = applyBackendOverride
        self.setNodeDrain = setNodeDrain
        self.forgetMember = forgetMember
        self.checkConnectivity = checkConnectivity
        self.backendListOverrides = backendListOverrides
        self.changeBackendList = changeBackendList
        self.backendOverrides = backendOverrides
        self.removeOverrides = removeOverrides
        self.certificates = certificates
        self.renewCertificate = renewCertificate
        self.reload = reload
        self.metrics = metrics
        self.readiness = readiness
        self.hostReadiness = hostReadiness
        self.isLive = isLive
    }
}
