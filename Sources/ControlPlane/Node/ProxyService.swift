import ApusConfiguration
import Base
import Control
import Discovery
import Health
import Logging
import Logs
import NIOConcurrencyHelpers
import Proxy
import ServiceLifecycle
import Systemd

/// Starts the data plane, runs its periodic tasks, and drains it at shutdown.
struct ProxyService: Service {
    /// The interval between liveness checks, each of which verifies that every event loop still responds.
    private static let heartbeatInterval = Duration.seconds(1)
    /// The interval between status updates for `systemctl status`.
    private static let systemdStatusInterval = Duration.seconds(5)
    private static let systemdStartTimeoutExtension: Duration = .seconds(30)
    /// The extra time to stop that the node requests from systemd during shutdown; the request is repeated after half this time.
    private static let systemdStopTimeoutExtension = Duration.seconds(10)
    /// The maximum time an access log line stays buffered.
    private static let accessLogFlushInterval = Duration.milliseconds(200)
    /// The interval for checking that the logs are writable.
    private static let logWritabilityCheckInterval = Duration.seconds(1)
    /// The maximum time a finished span stays buffered while the collector is accepting spans.
    private static let spanExportInterval = Duration.seconds(1)
    /// The interval for logging failed requests.
    private static let failedRequestLogInterval = Duration.seconds(1)
    /// The interval for checking certificate files.
    private static let certificateCheckInterval = Duration.seconds(2)
    /// The interval for checking memory use and connection counts.
    private static let memoryAndConnectionCheckInterval = Duration.seconds(1)

    /// Waits until the health, admin, metrics and cluster addresses are bound.
    ///
    /// A node that fails to bind one exits, so it must not accept requests before then.
    let waitUntilControlEndpointsBound: @Sendable () async throws -> Void
    let proxy: ProxyServer
    let readiness: NodeReadiness
    let hostCoordinator: SameHostInstanceCoordinator
    let reloader: ConfigurationReloader
    let discovery: Discovery
    let forceQuit: ForceQuitHandler
    let runMarker: RunMarker
    let nodeName: String
    let logger: Logger

    func run() async throws {
        try await self.waitUntilControlEndpointsBound()
        await self.detectCrash()
        await self.reloader.resolveBackends()
        await self.proxy.start()
        // The first ping identifies the loops' threads, for the report of one that hangs.
        _ = await self.proxy.pingAllEventLoops()
        self.readiness.markListenersBound()
        let memory = HeapTrimmer()
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await self.serve() }
            group.addTask { await self.extendStartTimeout() }
            group.addTask {
                await self.runPeriodically(Self.effectiveHeartbeatInterval) {
                    await self.recordHeartbeatIfLoopsRespond()
                }
            }
            group.addTask {
                await self.runPeriodically(Self.systemdStatusInterval) { await self.reportStatusToSystemd() }
            }
            group.addTask { await Ticker.run(every: Self.accessLogFlushInterval) { self.proxy.accessLogs.flush() } }
            group.addTask {
                await Ticker.run(every: Self.logWritabilityCheckInterval) {
                    self.proxy.accessLogs.checkOutputs()
                    NodeLog.shared.checkOutputs()
                }
            }
            group.addTask { await Ticker.run(every: Self.spanExportInterval) { self.proxy.exportSpans() } }
            group.addTask { await self.runPeriodically(.seconds(1)) { await self.proxy.sweepCache() } }
            group.addTask { await self.runPeriodically(.seconds(5)) { self.proxy.sweepCredentials() } }
            group.addTask {
                await self.runPeriodically(Self.failedRequestLogInterval) { await self.proxy.failureLogger.flush() }
            }
            group.addTask { await Ticker.run(every: .seconds(1)) { self.proxy.pollFlagFiles() } }
            group.addTask { await self.discovery.run { await self.reloader.applyBackendChanges() } }
            group.addTask {
                await self.runPeriodically(Self.memoryAndConnectionCheckInterval) {
                    if self.proxy.overloadMonitor.isMemoryShort { await memory.trimIfNeeded() }
                    await self.proxy.overloadMonitor.updateConnectionLimit()
                }
            }
            group.addTask { await self.runPeriodically(HeapTrimmer.checkInterval) { await memory.trimIfNeeded() } }
            group.addTask {
                await self.runPeriodically(Self.certificateCheckInterval) { self.proxy.refreshFiles() }
            }
            group.addTask {
                await self.runPeriodically(Self.certificateCheckInterval, immediately: true) {
                    await self.proxy.authKeyRefresher.refreshRemoteJWKS()
                }
            }
            group.addTask { await HostAddressMonitor(proxy: self.proxy, logger: self.logger).run() }
            group.addTask { await self.hostCoordinator.run { self.reloader.drainSettings } }
            group.addTask { try? await gracefulShutdown() }
            defer { group.cancelAll() }
            // Wait for the first task to end: by graceful shutdown, cancellation after another service failed, or an
            // error.
            try await group.next()
            if !Task.isCancelled { await self.shutDown() }
        }
    }

    /// Marks this run as started, and reports whether the previous one crashed.
    ///
    /// Called only now, since an earlier SIGTERM ends the process at once, and a start that fails would lose the report.
    private func detectCrash() async {
        guard (try? await BlockingQueue.stateDirectory.run { self.runMarker.create() }) == true else { return }
        self.readiness.crashDetectedAt.withLockedValue { $0 = .now }
        self.logger.warning(
            "the previous run crashed or was killed",
            metadata: [
                "remedy": "look for a fatal signal in its standard error, or for the OOM killer in the kernel log"
            ]
        )
    }

    /// Starts accepting once requests can be served, then notifies systemd.
    ///
    /// A pool without a usable backend does not block startup. `/readyz` reports it to the layer 4 load balancer.
    private func serve() async throws {
        guard (try? await self.readiness.waitUntilServing()) != nil else { return }
        // Apply the cluster's state first, so that it already affects the first request.
        await self.reloader.applyBackendChanges()
        // Backend lists that have just loaded may contain backends that are not yet health-checked.
        guard (try? await self.readiness.waitUntilServing()) != nil else { return }
        try await self.reloader.beginAccepting()
        self.readiness.markListenersOpen()
        guard (try? await self.readiness.waitUntilStarted()) != nil else { return }
        for warning in self.readiness.startupWarnings { self.logger.warning("\(warning)") }
        // Publish this instance's state to the host's other Apus instances first, since a rolling restart stops the
        // next instance as soon as systemd is notified.
        self.hostCoordinator.syncInstanceFlags()
        SystemdNotifier.notifyReady(status: await self.statusLine())
        self.logger.notice("started")
        self.readiness.markSystemdNotifiedOfStartup()
        try? await gracefulShutdown()
    }

    private static var effectiveHeartbeatInterval: Duration {
        min(self.heartbeatInterval, SystemdNotifier.watchdogInterval ?? self.heartbeatInterval)
    }

    /// Records a heartbeat if every event loop, including the control loop, responds.
    private func recordHeartbeatIfLoopsRespond() async {
        guard await self.proxy.pingAllEventLoops() else { return }
        self.readiness.recordHeartbeat()
        SystemdNotifier.pingWatchdog()
    }

    /// Keeps systemd waiting, since `cluster.join_timeout` may exceed `TimeoutStartSec=`; each wait has its own deadline.
    private func extendStartTimeout() async {
        await self.runPeriodically(Self.systemdStartTimeoutExtension / 4) {
            if self.readiness.isWaitingToServe { SystemdNotifier.extendTimeout(by: Self.systemdStartTimeoutExtension) }
        }
    }

    private func reportStatusToSystemd() async {
        SystemdNotifier.notifyStatus(await self.statusLine())
    }

    private func statusLine() async -> String {
        let pools = self.proxy.hasUpBackendByPool
        let inFlight = await self.proxy.inFlightCount()
        let state = self.readiness.isDraining ? "draining" : self.readiness.report.ready ? "ready" : "not ready"
        return "\(self.nodeName): \(state), \(pools.count { $0 }) of \(pools.count) pools up, \(inFlight) in flight"
    }

    /// Shuts down gracefully: reports unready, keeps accepting for the notice period, then waits for in-flight
    /// requests.
    private func shutDown() async {
        let drain = self.reloader.drainSettings
        self.readiness.markDraining()
        self.hostCoordinator.syncInstanceFlags()
        let isHostReady: Bool = self.hostCoordinator.readinessReport.ready
        let notice: Duration = self.hostCoordinator.noticePeriod(under: drain, isHostReady: isHostReady)
        let times: Logger.Metadata = [
            "notice": "\(Self.truncatedToMilliseconds(notice))", "deadline": "\(drain.deadline)",
        ]
        self.logger.notice("draining", metadata: times)
        self.warnIfDrainNoticeTooShort(drain.maxNoticePeriod)
        SystemdNotifier.notifyStopping(status: "\(self.nodeName): draining")
        await withTaskGroup(of: Void.self) { group in
            group.addTask {
                await self.runPeriodically(Self.systemdStopTimeoutExtension / 2, immediately: true) {
                    // An extension also postpones the watchdog, so a hung node must not send one.
                    guard await self.proxy.pingAllEventLoops() else { return }
                    SystemdNotifier.extendTimeout(by: Self.systemdStopTimeoutExtension)
                }
            }
            group.addTask {
                await self.hostCoordinator.waitForNoticePeriod(under: drain)
                await self.drainAndLogResult(deadline: .now + drain.deadline)
            }
            group.addTask { await self.forceQuit.waitUntilRequested() }
            await group.next()
            group.cancelAll()
        }
        await self.proxy.shutdown()
        await self.forceQuit.exitIfRequested()
    }

    private func drainAndLogResult(deadline: ContinuousClock.Instant) async {
        let (clients, exchanges): (Int, Int) = await self.proxy.drain(deadline: deadline)
        await self.proxy.failureLogger.flushAll()
        var metadata: Logger.Metadata = ["in_flight": "\(exchanges)", "connections": "\(clients)"]
        // A client without an exchange may still be sending its request headers or reading a buffered response.
        if clients == 0, exchanges == 0 {
            self.logger.notice("drained")
        } else if self.forceQuit.isRequested {
            self.logger.warning("second SIGINT: aborting in-flight requests and connections", metadata: metadata)
        } else {
            metadata["remedy"] = "raise drain.deadline"
            self.logger.warning(
                "drain deadline passed: aborting in-flight requests and connections",
                metadata: metadata
            )
        }
    }

    /// Warns if `drain.notice` is too short for the load balancer in front of Apus to detect that the node is unready.
    ///
    /// Common load balancers need at least two failed readiness probes, so the notice must last two probe intervals.
    private func warnIfDrainNoticeTooShort(_ notice: Duration) {
        guard let interval = self.hostCoordinator.probeInterval, notice < interval * 2 else { return }
        self.logger.warning(
            "drain.notice is too short for the load balancer's probe interval; clients may arrive after the node stops",
            metadata: [
                "notice": "\(notice)", "probe_interval": "\(Self.truncatedToMilliseconds(interval))",
                "remedy": "set drain.notice above the probe interval times the unhealthy threshold",
            ]
        )
    }

    private static func truncatedToMilliseconds(_ duration: Duration) -> Duration {
        .milliseconds(Int(duration / .milliseconds(1)))
    }

    private func runPeriodically(_ interval: Duration, immediately: Bool = false, _ action: @Sendable () async -> Void)
        async
    {
        if immediately { await action() }
        while await Ticker.wait(every: interval) { await action() }
    }
}
