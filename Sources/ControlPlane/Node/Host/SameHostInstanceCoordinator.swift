import ApusConfiguration
import Backends
import Base
import Control
import NIOConcurrencyHelpers
import Proxy
import Systemd

/// Shares this node's state with the other Apus instances on its host, and reports on the host as a whole.
///
/// State travels in two ways. Flags attached to the shared listening sockets work without gossip, for example while a
/// rolling restart changes the cluster address. Gossip reaches instances that share no sockets.
final class SameHostInstanceCoordinator: Sendable {
    /// How often the node checks for a host drain and exchanges state with the other instances on its host.
    private static let updateInterval = Duration.milliseconds(100)
    /// How long a drained instance must go without clients before it counts as idle.
    private static let timeWithoutClientsUntilIdle = Duration.seconds(2)

    private struct Activity {
        var acceptedCount: UInt64 = 0
        var lastClientAt = ContinuousClock.now
        /// The reasons why this draining Apus instance is still in use; empty once it is idle.
        var busyReasons = ["the drain has just begun"]
    }

    private let drainController: NodeDrainController
    private let nodeName: String
    private let proxy: ProxyServer
    private let readiness: NodeReadiness
    /// The inherited sockets other than the health socket, which listeners may or may not use.
    private let trafficSockets: [InheritedSocket]
    private let hasInheritedSockets: Bool
    private let instanceFlags: InterprocessStatusFlags
    private let clientActivity = NIOLockedValueBox(Activity())
    private let probeRateTracker = NIOLockedValueBox(ReadinessProbeRateTracker())

    init(_ part: Node.ClusterContext, proxy: ProxyServer, readiness: NodeReadiness, sockets: [InheritedSocket]) {
        (self.nodeName, self.proxy, self.readiness) = (part.name, proxy, readiness)
        self.drainController = NodeDrainController(part, readiness: readiness)
        let healthName: String? = part.configuration.healthEndpoint?.systemdSocketName
        self.trafficSockets = sockets.filter { $0.name != healthName }
        self.hasInheritedSockets = !sockets.isEmpty
        self.instanceFlags = InterprocessStatusFlags(on: sockets)
        self.instanceFlags.set(.inUse, to: true)
        proxy.readinessResponder.observeProbes { [weak self] in self?.record($0) }
    }

    /// Watches for a host drain and exchanges state flags with the other instances, until the task is canceled.
    ///
    /// `drainSettings` returns the current `drain` section.
    func run(drainSettings: () -> Configuration.Drain) async {
        repeat {
            await self.updateActivity(drainNotice: self.noticePeriod(under: drainSettings(), isHostReady: false))
            self.syncInstanceFlags()
        } while await Ticker.wait(every: Self.updateInterval, until: { self.pollHostDrain() })
        self.drainController.stopWatching()
    }

    /// Returns whether the host is drained; if it is not, this completes the periodic update.
    private func pollHostDrain() -> Bool {
        self.drainController.watchHostDrain()
        guard self.drainController.hostDrainedAt == nil else { return true }
        self.clientActivity.withLockedValue { $0 = Activity() }
        self.syncInstanceFlags()
        return false
    }

    /// Records why this instance is still in use, if the host is drained.
    private func updateActivity(drainNotice: Duration) async {
        guard let drainedAt = self.drainController.hostDrainedAt else { return }
        let clients = await self.proxy.clientConnectionCounts()
        self.clientActivity.withLockedValue { activity in
            if clients.open > 0 || clients.accepted != activity.acceptedCount { activity.lastClientAt = .now }
            activity.acceptedCount = clients.accepted
            activity.busyReasons = .now < drainedAt + drainNotice ? ["drain.notice has not elapsed"] : []
            if clients.open > 0 {
                activity.busyReasons.append(
                    "client connections and UDP sessions on \(self.nodeName): \(clients.open)"
                )
            } else if .now < activity.lastClientAt + Self.timeWithoutClientsUntilIdle {
                activity.busyReasons.append(
                    "\(self.nodeName) is not idle until it has had no clients for \(Self.timeWithoutClientsUntilIdle)"
                )
            }
        }
    }

    /// Publishes this instance's state flags, such as readiness, to the host's other instances, and passes the
    /// state of all instances to the data plane.
    func syncInstanceFlags() {
        // The lock keeps concurrent callers from publishing an outdated state.
        self.clientActivity.withLockedValue { activity in
            let isReady = self.readiness.report.ready
            self.proxy.readinessResponder.update(
                isInstanceReady: isReady,
                isHostReady: isReady || self.instanceFlags.isSetByOthersOnAllSockets(.ready)
            )
            guard self.hasInheritedSockets else { return }

            let isHostDrained = self.drainController.hostDrainedAt != nil
            let used: [InheritedSocket] = self.trafficSockets.filter(self.proxy.hasListener)
            self.proxy.sharedSocketPolicy.recordOtherInstanceStatus(
                isAccepting: InterprocessStatusFlags(on: used).isSetByOthersOnAllSockets(.accepting),
                isPreferred: !isReady && self.instanceFlags.isSetByOthersOnAllSockets(.ready)
            )
            self.instanceFlags.set(.ready, to: isReady)
            // On a socket that lost its listener, the flag expires.
            InterprocessStatusFlags(on: used).set(.accepting, to: self.proxy.isAcceptingOnSharedSockets)
            self.instanceFlags.set(.inUse, to: !activity.busyReasons.isEmpty)
            self.instanceFlags.set(.hostDrained, to: isHostDrained)
        }
    }

    // MARK: Probes

    /// The host's readiness, as reported on the health socket that its instances share.
    var readinessReport: HostReadinessReport {
        var siblings = Dictionary(self.readiness.sameHostInstances.map { ($0.name, $0.readinessCheck) }) { first, _ in
            first
        }
        if !siblings.values.contains(where: \.ok), let process = self.instanceFlags.pidOfOtherProcess(withFlag: .ready)
        {
            siblings["process \(process)"] = .init(ok: true, detail: "ready")
        }
        return HostReadinessReport(
            instance: self.nodeName,
            instanceReadiness: self.readiness.report,
            siblingReadiness: siblings
        )
    }

    /// Whether this instance accepts readiness probes on the host's shared health socket.
    ///
    /// False while it is starting or stopping and another, ready instance can respond instead. A starting instance
    /// does not know the health of its pools yet.
    var shouldAcceptProbes: Bool {
        let isServing: Bool = self.readiness.areListenersOpen && !self.readiness.isShuttingDown
        return isServing || !self.instanceFlags.isSetByOthersOnAllSockets(.ready)
    }

    func record(_ probe: ReadinessProbe) {
        let instances = probe.isSocketShared ? self.readiness.sameHostInstances.count(where: \.isAlive) + 1 : 1
        self.probeRateTracker.withLockedValue { $0.record(probe, instancesSharingSocket: instances, at: .now) }
    }

    /// The longest readiness probe interval among the layer 4 load balancers in front of this host, if known.
    var probeInterval: Duration? { self.probeRateTracker.withLockedValue { $0.longestInterval(at: .now) } }

    /// Returns the notice period that the probes of this instance call for, once it is unready.
    ///
    /// While the host is ready, probes on shared sockets keep passing and need no notice.
    func noticePeriod(under drain: Configuration.Drain, isHostReady: Bool) -> Duration {
        let gap: Duration? = self.probeRateTracker.withLockedValue {
            $0.longestGap(includingSharedSockets: !isHostReady, at: .now)
        }
        return drain.noticePeriod(forProbeInterval: gap)
    }

    /// Waits for the notice period of this instance's shutdown.
    ///
    /// The host's readiness counts only at the end of the shorter period, since its instances may be stopped together.
    func waitForNoticePeriod(under drain: Configuration.Drain) async {
        let end: ContinuousClock.Instant = .now + self.noticePeriod(under: drain, isHostReady: false)
        try? await Task.sleep(for: self.noticePeriod(under: drain, isHostReady: true))
        while .now < end, !self.readinessReport.ready, await Ticker.wait(every: Self.updateInterval) {}
    }

    // MARK: Admin API

    /// Adds the host's status and the drain commands to the admin handlers.
    func extendAdminHandlers(_ base: AdminHandlers) -> AdminHandlers {
        var handlers = base
        handlers.setNodeDrain = { isDrained in
            self.drainController.setInstanceDrained(isDrained)
            self.syncInstanceFlags()
            return .done
        }
        handlers.setHostDrain = { isDrained in
            defer { self.syncInstanceFlags() }
            return await self.drainController.setHostDrained(isDrained)
        }
        handlers.status = {
            var status = await base.status()
            status.host = await self.status(members: base.members)
            return status
        }
        return handlers
    }

    private func status(members: () async -> [MemberReport]) async -> HostStatus {
        let (isReady, isDrained) = (self.readinessReport.ready, self.drainController.hostDrainedAt != nil)
        var pending: [String] = []
        if isDrained {
            pending =
                await self.reasonsNotIdle(members: members())
                + (isReady ? ["an instance on this host still reports ready"] : [])
        } else if let process = self.instanceFlags.pidOfOtherProcess(withFlag: .hostDrained) {
            pending = ["the instance with PID \(process) is still drained"]
        }
        var status = HostStatus(ready: isReady, drained: isDrained, idle: isDrained && pending.isEmpty)
        if !pending.isEmpty { status.pendingReasons = pending }
        return status
    }

    private func reasonsNotIdle(members: [MemberReport]) -> [String] {
        var reasons = self.clientActivity.withLockedValue { $0.busyReasons }
        if let process = self.instanceFlags.pidOfOtherProcess(withFlag: .inUse) {
            reasons.append("the instance with PID \(process) still has clients or may receive new ones")
        }
        let siblings = Set(self.readiness.sameHostInstances.map(\.name))
        for member in members where siblings.contains(member.name) && member.inFlight > 0 {
            reasons.append("\(member.name) has \(member.inFlight) in flight (requests or connections)")
        }
        return reasons
    }
}
