import ApusConfiguration
import Backends
import Base
import Control
import Kubernetes
import NIOConcurrencyHelpers
import Proxy
import Statistics

/// Tracks the node's readiness and liveness.
final class NodeReadiness: Sendable {
    /// The time after which the node is ready even without initial health results or backend lists.
    ///
    /// It may then respond with 503, but a layer 4 load balancer with no ready node could do no better.
    static let startupTimeout = Duration.seconds(10)
    /// A heartbeat older than this means that an event loop hangs.
    static let maxHeartbeatAge = Duration.seconds(10)

    private struct State {
        var areListenersOpen = false
        /// Whether systemd has been notified of startup.
        var isStartupNotified = false
        var isDraining = false
        var isDrainedByOperator = false
        var lastReload: ReloadOutcome = .applied
        var configurationDetail: String {
            self.lastReload == .applied ? "applied" : "the last reload \(self.lastReload.summary); see the node's log"
        }
        /// Whether this node has exchanged member lists with another member.
        var isJoined = false
        /// Whether the startup sync has ended, with the cluster's state or without.
        var isSyncFinished: Bool = false
        /// The node's replacement name after a name conflict, if any.
        var nameAfterConflict: String?
        /// The domain names that have no certificate yet, or nil if ACME is not used.
        var domainsWithoutCertificate: [String]?
        /// The domain names whose last ACME order failed.
        var domainsWithFailedOrder: [String] = []
        /// The readiness check that passes once the node has applied the configuration distributed by a rollout.
        ///
        /// Nil if the host does not use rollouts.
        var rolloutCheck: ReadinessReport.Check?
        /// Describes the shared state that is still loading, if any.
        ///
        /// Nil once the node has loaded it for its first configuration.
        var pendingSharedState: (@Sendable () -> String?)?
        /// When the listeners were bound; nil before.
        var listenersBoundAt: ContinuousClock.Instant?
        var lastHeartbeat = ContinuousClock.now
    }

    private let proxy: ProxyServer
    private let rpc: MemberRPC
    private let isClustered: Bool
    private let unloadedBackendLists: @Sendable () -> [String]?
    private let ingressController: IngressController?
    private let state = NIOLockedValueBox(State())
    /// The finding of the ``RevisionMonitor``, which is reported but does not affect readiness.
    let revisionProblem: NIOLockedValueBox<String?> = NIOLockedValueBox(nil)
    /// The findings of the ``MismatchMonitor``, which do not affect readiness either.
    let configurationMismatches: NIOLockedValueBox<[NodeProblem]> = NIOLockedValueBox([])
    /// The names whose ACME order is overdue, which does not affect readiness either.
    let overdueCertificates: NIOLockedValueBox<[String]> = NIOLockedValueBox([])
    /// The state of the on-demand certificates, which does not affect readiness either.
    let onDemand: NIOLockedValueBox<DomainService.Summary> = NIOLockedValueBox(DomainService.Summary())
    /// The state files that could not be saved, which do not affect readiness either.
    let stateFiles: StateFileProblems
    /// When the node found that its previous run had crashed, which does not affect readiness either.
    let crashDetectedAt: NIOLockedValueBox<ContinuousClock.Instant?> = NIOLockedValueBox(nil)

    /// Creates the state of a node that is not ready yet.
    ///
    /// - Parameters:
    ///   - proxy: The data plane.
    ///   - context: Determines whether to wait for the cluster's state and for Kubernetes objects.
    ///   - unloadedBackendLists: Returns the backend lists that were never loaded, or nil if no pool uses any.
    init(proxy: ProxyServer, _ context: Node.ClusterContext, unloadedBackendLists: @escaping @Sendable () -> [String]?)
    {
        self.ingressController = context.ingressController
        self.proxy = proxy
        self.stateFiles = context.directory.problems
        self.rpc = context.rpc
        self.isClustered = context.configuration.cluster != nil
        self.unloadedBackendLists = unloadedBackendLists
    }

    /// Records that the cluster's state was pulled, or that there is no member to pull it from.
    func markClusterJoined() {
        self.state.withLockedValue { $0.isJoined = true }
    }

    /// Records that the startup sync has ended, with the cluster's state or without.
    func markSyncFinished() {
        self.state.withLockedValue { $0.isSyncFinished = true }
    }

    /// Records the name that this node took after a name conflict.
    func recordNodeNameAfterConflict(_ name: String) {
        self.state.withLockedValue { $0.nameAfterConflict = name }
    }

    /// Records the names without a certificate (nil if ACME is not used) and those whose last order failed.
    func recordPendingCertificates(domains: [String]?, failedDomains: [String]) {
        self.state.withLockedValue {
            ($0.domainsWithoutCertificate, $0.domainsWithFailedOrder) = (domains, failedDomains)
        }
    }

    /// Records whether the node serves the rolled-out configuration.
    ///
    /// Once it has, this check keeps passing.
    func recordRolloutReadiness(servesRevision: Bool, detail: String) {
        self.state.withLockedValue {
            $0.rolloutCheck = .init(ok: servesRevision || $0.rolloutCheck?.ok == true, detail: detail)
        }
    }

    /// Delays startup for as long as the closure reports shared state that is still loading.
    func delayStartupForSharedState(_ describePendingState: @escaping @Sendable () -> String?) {
        self.state.withLockedValue { $0.pendingSharedState = describePendingState }
    }

    private func sharedStateCheck(_ state: State) -> ReadinessReport.Check {
        if let pending = state.pendingSharedState?() { return .init(ok: false, detail: "loading \(pending)") }
        // Stop checking once the initial configuration's state has loaded, so that a blocklist added later cannot make
        // a serving node unready.
        if state.rolloutCheck?.ok != false { self.state.withLockedValue { $0.pendingSharedState = nil } }
        return .init(ok: true, detail: "not waiting")
    }

    /// Records that all listeners are bound but not yet accepting.
    func markListenersBound() {
        self.state.withLockedValue {
            $0.listenersBoundAt = .now
            $0.lastHeartbeat = .now
        }
    }

    func markListenersOpen() {
        self.state.withLockedValue { $0.areListenersOpen = true }
    }

    /// Records that graceful shutdown has begun.
    func markDraining() {
        self.state.withLockedValue { $0.isDraining = true }
    }

    /// Drains or undrains the node on an operator's command.
    func setOperatorDrain(_ isDraining: Bool) {
        self.state.withLockedValue { $0.isDrainedByOperator = isDraining }
    }

    /// Records that every event loop has responded to the periodic liveness check.
    func recordHeartbeat() {
        self.state.withLockedValue { $0.lastHeartbeat = .now }
    }

    /// Records the result of a reload, which is reported but does not affect readiness.
    func recordReload(_ outcome: ReloadOutcome) {
        self.state.withLockedValue { $0.lastReload = outcome }
    }

    var lastReload: ReloadOutcome { self.state.withLockedValue { $0.lastReload } }

    /// Whether the node is shutting down or drained by an operator.
    var isDraining: Bool { self.state.withLockedValue { $0.isDraining || $0.isDrainedByOperator } }

    /// The other instances of this host as the cluster knows them.
    var sameHostInstances: [SameHostInstance] { self.proxy.clusterBridge.sameHostInstances }

    /// Whether the node still waits for health results or cluster state before it opens its listeners.
    ///
    /// False while an outdated member is live: that wait has no deadline, and must not block `systemctl` forever.
    var isWaitingToServe: Bool {
        self.state.withLockedValue { !$0.areListenersOpen && !$0.isDraining } && self.rpc.outdatedMembers.isEmpty
    }

    var areListenersOpen: Bool { self.state.withLockedValue { $0.areListenersOpen } }

    var isSyncFinished: Bool { self.state.withLockedValue { $0.isSyncFinished } }

    var isShuttingDown: Bool { self.state.withLockedValue { $0.isDraining } }

    /// Whether every event loop has responded recently.
    var isLive: Bool {
        self.state.withLockedValue { $0.listenersBoundAt == nil || .now - $0.lastHeartbeat < Self.maxHeartbeatAge }
    }

    /// The current results of all readiness checks.
    var report: ReadinessReport {
        let state = self.state.withLockedValue { $0 }
        let unchecked = self.proxy.pendingFirstHealthCheckCount
        let isDeadlineOver = Self.hasElapsed(Self.startupTimeout, since: state.listenersBoundAt)
        let criticalDown = self.proxy.criticalPoolsDown
        let broken = self.proxy.failedListenerNames
        var checks: [String: ReadinessReport.Check] = [
            "configuration": .init(ok: true, detail: state.configurationDetail),
            "listeners": .init(
                ok: state.areListenersOpen && broken.isEmpty,
                detail: !state.areListenersOpen
                    ? "not open yet" : broken.isEmpty ? "open" : "broken: \(broken.joined(separator: ", "))"
            ),
            "health_results": .init(
                ok: unchecked == 0 || isDeadlineOver,
                detail: unchecked == 0 ? "complete" : "\(unchecked) backends not checked yet"
            ),
            "draining": state.isDraining
                ? ReadinessReport.shuttingDown
                : .init(
                    ok: !state.isDrainedByOperator,
                    detail: state.isDrainedByOperator ? "drained by an operator" : "no"
                ),
            "critical_pools": .init(
                ok: criticalDown.isEmpty,
                detail: criticalDown.isEmpty
                    ? "usable" : "no usable backend: \(criticalDown.joined(separator: ", "))"
            ),
        ]
        if let unread = self.unloadedBackendLists() {
            checks["backend_lists"] = .init(
                ok: unread.isEmpty || isDeadlineOver,
                detail: unread.isEmpty ? "read" : "never read: \(Self.truncatedList(unread))"
            )
        }
        // Wait for Kubernetes without a timeout. A node without its routes would respond with 404, which the load
        // balancer in front does not treat as a failure.
        checks["kubernetes"] = self.ingressController.map(\.readiness).map { .init(ok: $0.isReady, detail: $0.detail) }
        checks["shared_state"] = self.sharedStateCheck(state)
        checks["rollout"] = state.rolloutCheck
        if self.isClustered {
            // A node that loses the cluster later stays ready, and so does one that never finds it.
            checks["cluster"] = .init(
                ok: state.isJoined || state.isSyncFinished,
                detail: state.isJoined ? "joined" : "no member has sent the cluster's state yet"
            )
            checks["name"] = .init(
                ok: true,
                detail: state.nameAfterConflict.map {
                    "another node has this name, so this node runs as \($0): rename one of them"
                }
                    ?? "unique"
            )
        }
        if let pending = state.domainsWithoutCertificate {
            let failing =
                state.domainsWithFailedOrder.isEmpty
                ? "" : "; the last order failed: \(Self.truncatedList(state.domainsWithFailedOrder))"
            let detail = (pending.isEmpty ? "all issued" : "pending: \(Self.truncatedList(pending))") + failing
            // A certificate that no member has does not block readiness.
            checks["certificates"] = .init(ok: state.isSyncFinished, detail: detail)
        }
        if let counts = self.onDemand.withLockedValue({ $0.counts }) {
            checks["on_demand"] = .init(ok: true, detail: ReportFormatter.onDemandSummary(counts))
        }
        return ReadinessReport(checks: checks)
    }

    /// A warning with a remedy for each startup wait that timed out.
    var startupWarnings: [String] {
        let state = self.state.withLockedValue { $0 }
        var warnings: [String] = []
        guard Self.hasElapsed(Self.startupTimeout, since: state.listenersBoundAt) else { return warnings }
        let unchecked = self.proxy.pendingFirstHealthCheckCount
        if unchecked > 0 {
            warnings.append("stopped waiting for the first health checks of \(unchecked) backends: see apus pools")
        }
        if let unread = self.unloadedBackendLists(), !unread.isEmpty {
            warnings.append("stopped waiting for backend lists (\(Self.truncatedList(unread))): see apus pools")
        }
        return warnings
    }

    private static func truncatedList(_ names: [String]) -> String {
        names.prefix(5).joined(separator: ", ") + (names.count > 5 ? " and \(names.count - 5) more" : "")
    }

    private static func hasElapsed(_ duration: Duration, since start: ContinuousClock.Instant?) -> Bool {
        start.map { .now - $0 > duration } ?? false
    }

    /// Waits until requests can be served, or the startup deadlines have passed.
    ///
    /// Accepting earlier would produce 503s, whereas clients can wait in the listen backlog or be served by other
    /// instances on the same socket.
    func waitUntilServing() async throws {
        try await StartupPoll.wait {
            // Read first, so that the pools below are those of the synced configuration.
            let state = self.state.withLockedValue { $0 }
            let canServe = self.proxy.areAllPoolsReady && self.unloadedBackendLists()?.isEmpty != false
            let hasResults = canServe || Self.hasElapsed(Self.startupTimeout, since: state.listenersBoundAt)
            return self.sharedStateCheck(state).ok && state.isSyncFinished && hasResults
        }
    }

    /// Waits until the data plane has started, so that it can be reloaded, or until shutdown begins.
    func waitUntilListenersBound() async {
        try? await StartupPoll.wait { self.state.withLockedValue { $0.isDraining || $0.listenersBoundAt != nil } }
    }

    /// Whether systemd has been notified of startup.
    var isStartupNotified: Bool { self.state.withLockedValue { $0.isStartupNotified } }

    /// Waits until the listeners are open and the first health results are in, or their deadline has passed.
    func waitUntilStarted() async throws {
        try await StartupPoll.wait { self.report.passesStartupChecks }
    }

    /// Records that systemd has been notified of startup.
    func markSystemdNotifiedOfStartup() {
        self.state.withLockedValue { $0.isStartupNotified = true }
    }

    /// Waits until systemd has been notified of startup, or until shutdown begins.
    func waitForStartupOrShutdown() async {
        try? await StartupPoll.wait { self.state.withLockedValue { $0.isDraining || $0.isStartupNotified } }
    }

    func waitUntilReady() async throws {
        try await StartupPoll.wait { self.report.ready }
    }
}

extension ReadinessReport {
    /// Whether all startup checks pass.
    fileprivate var passesStartupChecks: Bool {
        ["configuration", "listeners", "health_results", "backend_lists", "cluster"].allSatisfy {
            self.checks[$0]?.ok ?? true
        }
    }
}
