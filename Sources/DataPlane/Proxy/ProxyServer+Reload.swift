package import ApusConfiguration
import Backends
import Balancing
import Base
import Certificates
import ClientLimits
import EventLoops
import Gossip
import Health
import Logging
import NIOConcurrencyHelpers
import NIOCore
import Systemd
import TLS

/// A reload was applied, but one of its listeners could not be opened.
package struct PartialReloadError: Error {
    /// The error from opening the listener.
    package let underlyingError: any Error
}

/// The trigger of a reload.
package enum ReloadCause: Sendable {
    /// A full reload: all files are read again, and new backends get time for their first health checks.
    case file
    /// A dynamic configuration source changed.
    ///
    /// The reload's cost depends on how many pools and route groups differ. It does not wait for health checks, which
    /// would delay unrelated changes. If no checked backend is available, requests go to unchecked ones and wait until
    /// those accept connections.
    case source
}

/// Configuration reloads.
///
/// The steps that can fail, opening sockets and compiling routes, come first. Each event loop then switches pools and
/// routes atomically. Connections stay open, unchanged pools are kept, backends with the same name and address keep
/// their counters and health, and exchanges finish on their original pool.
extension ProxyServer {
    /// Applies a configuration's listeners and pools, or throws and changes nothing.
    ///
    /// Calls must not overlap. Before ``beginAccepting()``, all listeners stay paused.
    ///
    /// - Parameters:
    ///   - configuration: The new configuration.
    ///   - cause: The trigger of the reload.
    ///   - onApplied: Called once the configuration is in effect, before any report shows it.
    /// - Throws: ``ListeningSocket/Failure``, an error for invalid sticky cookie keys, or `CancellationError`.
    ///   ``PartialReloadError`` means that everything was applied except a listener that could not be registered.
    package func reload(_ configuration: Configuration, cause: ReloadCause = .file, onApplied: () -> Void = {})
        async throws
    {
        try await self.openBoundListeners()
        let (previous, listeners) = self.state.withLockedValue {
            (PoolsBeforeReload($0, replacedBy: configuration.pools, cause: cause), $0.listeners)
        }
        var affected = configuration
        affected.pools = ChunkedList(previous.possiblyChangedPoolIndices.map { configuration.pools[$0] })
        let keys = try self.stickyKeyLoader(affected)
        let secured = try self.readPoolTLSFiles(for: affected, previous: previous)
        let quicKeys = try self.quicSharedState.readKeys(for: configuration)
        let collector = try self.otlpClientFactory.makeClient(for: configuration)
        let plan = try self.planListenerReload(configuration, listeners: listeners, cause: cause)
        let supervisors =
            try await self.supervisors(for: affected, stickyKeys: keys, poolTLS: secured, previous: previous)
        let patch = ListPatch(
            newCount: configuration.pools.count,
            indices: previous.possiblyChangedPoolIndices,
            elements: supervisors
        )
        let changes = zip(supervisors, affected.pools).compactMap { supervisor, pool in
            previous.pool(of: supervisor).flatMap {
                $0 == pool ? nil : BackendListOnlyReload(supervisor, from: $0, to: pool)
            }
        }
        let new = supervisors.filter { previous.pool(of: $0) == nil }
        let replaced = previous.supervisors(except: supervisors)
        // From here on, the configuration can no longer be rejected.
        let bans: BanTable = self.listenerResources.bans
        for (old, new) in plan.listenerChanges { bans.prepareBlocklists(of: new, replacing: old) }
        self.spanExporter.setCollector(collector)
        self.quicSharedState.setKeys(quicKeys)
        let renewed = secured.flatMap(\.reloadedFiles).filter { $0.tls.apply($0.files) }.map(\.tls)
        try await self.startHealthChecks(ofNewPools: new, backendChanges: changes)
        if cause == .file {
            await self.awaitFirstHealthChecks {
                new.allSatisfy(\.sharedPool.isAnyBackendUpOrAllChecked) && changes.allSatisfy(\.isReadyToApply)
            }
        }
        let failure: (any Error)? = try await self.reportBarrier.hold {
            let snapshots = try await self.controlLoop.submit {
                for change in changes {
                    if change.awaitsBackendList { change.supervisor.sharedPool.awaitsBackendList = true }
                    self.clusterBridge.replaceBackends(of: change.supervisor, with: change.backends)
                }
                for supervisor in replaced { supervisor.stop() }
                self.clusterBridge.setPools(patch)
                return new.snapshotsByPoolID
            }.get()
            try await self.switchWorkers(to: patch.map(\.sharedPool), plan, snapshots: snapshots, renewedTLS: renewed)
            for change in changes { change.supervisor.sharedPool.awaitsBackendList = change.awaitsBackendList }
            // Health check results may have arrived before the event loops knew the new pools.
            try await self.controlLoop.submit { for supervisor in new { supervisor.publishSnapshot() } }.get()
            self.state.withLockedValue { state in
                state.apply(configuration, by: patch)
                state.listeners = plan.keptListeners
            }
            self.listenerResources.mapLoader.stopWatchingFiles(notUsedBy: configuration)
            for listener in plan.keptListeners { listener.concurrencyLimits.apply(listener.configuration) }
            await self.updateHTTP3Acceptors(addingSocketsByListener: plan.quicSocketsByListener)
            defer { onApplied() }
            return await self.openAllReturningFirstError(plan.addedListeners)
        }
        await self.closeRemovedListeners(plan.removed)
        if let failure { throw PartialReloadError(underlyingError: failure) }
    }

    private func switchWorkers(
        to pools: ListPatch<SharedPoolState>,
        _ plan: ListenerReloadPlan,
        snapshots: [ObjectIdentifier: PoolSnapshot],
        renewedTLS: [BackendTLS]
    ) async throws {
        for worker in self.workers {
            try await worker.eventLoop.submit {
                worker.applyPoolChanges(pools, snapshots: snapshots, listenerSettings: plan.settingsByOldName)
                worker.applyPeerPolicies(plan.peerPolicies)
                worker.certificatesChanged(of: renewedTLS)
            }.get()
        }
    }

    /// Starts checking new pools, and the backends that changed pools have gained.
    private func startHealthChecks(
        ofNewPools supervisors: [PoolSupervisor],
        backendChanges changes: [BackendListOnlyReload]
    ) async throws {
        try await self.controlLoop.submit {
            for supervisor in supervisors {
                // Health-check the backends locally until other cluster members report their results.
                if !supervisor.sharedPool.isAnyBackendUpOrAllChecked {
                    supervisor.healthCheckingMembers = [self.supervisorFactory.dependencies.nodeName]
                }
                supervisor.start()
            }
            for change in changes where change.hasHealthCheck {
                self.clusterBridge.replaceBackends(of: change.supervisor, with: change.backendsUntilFirstHealthCheck)
            }
        }.get()
    }

    /// Starts or stops HTTP/3 on the listeners that survived a reload.
    ///
    /// `bound` holds the new sockets by listener name.
    private func updateHTTP3Acceptors(addingSocketsByListener bound: [String: [QUICSockets]]) async {
        var bound = bound
        for (index, open) in self.state.withLockedValue({ $0.listeners }).enumerated() {
            let ports = bound.removeValue(forKey: open.name) ?? []
            let isPaused: Bool = self.state.withLockedValue { state in
                state.listeners[index].updateIfPaused {
                    $0.quicSockets = $0.listener.isHTTP3Enabled ? $0.quicSockets + ports : []
                }
            }
            if isPaused { continue }
            let started = await self.listenerOpener.startQUIC(
                on: ports,
                listenerName: open.name,
                dispatchers: open.dispatchers
            )
            let ended = self.state.withLockedValue { state in
                state.listeners[index].quicAcceptors += started
                guard state.isClosing || !open.configuration.isHTTP3Enabled else { return [] as [QUICAcceptor] }
                defer { state.listeners[index].quicAcceptors = [] }
                return state.listeners[index].quicAcceptors
            }
            for acceptor in ended { await acceptor.close() }
        }
    }

    private func closeRemovedListeners(_ listeners: [OpenListener]) async {
        for listener in listeners {
            self.logger.notice("listener closed", metadata: ["listener": "\(listener.name)"])
            await listener.close { _ = await self.pingWorkers() }
        }
    }

    /// Opens the listeners that a reload added, and returns the first error.
    ///
    /// It continues after an error, since the rest of the new configuration is already in effect.
    private func openAllReturningFirstError(_ listeners: [BoundListener]) async -> (any Error)? {
        var failure: (any Error)?
        for bound in listeners {
            // Shutdown may have started in the meantime.
            guard !self.state.withLockedValue({ $0.isClosing }) else {
                bound.socket.close()
                continue
            }
            do {
                try await self.open(bound)
            } catch {
                failure = failure ?? error
            }
        }
        return failure
    }

    /// Waits briefly for the first health checks of new pools, which would otherwise respond with 503.
    private func awaitFirstHealthChecks(until isReady: () -> Bool) async {
        let end = ContinuousClock.now + Self.firstHealthCheckTimeout
        while !isReady() {
            guard .now < end else {
                return self.logger.warning(
                    """
                    reload stopped waiting for the first health checks of new backends; check that they are \
                    reachable, or lower health_check.timeout
                    """
                )
            }
            guard (try? await Task.sleep(for: .milliseconds(5))) != nil else { return }
        }
    }

    /// How long a reload waits for the first health checks; the same as at startup.
    private static let firstHealthCheckTimeout = Duration.seconds(10)

    private struct ListenerReloadPlan: Sendable {
        /// The listeners that stay open across the reload, named as in the new configuration.
        var keptListeners: [OpenListener] = []
        /// The new settings of the listeners that stay open across the reload, keyed by their old names.
        var settingsByOldName: [String: ListenerSettings] = [:]
        /// Listeners whose sockets were opened for this configuration.
        var addedListeners: [BoundListener] = []
        var removed: [OpenListener] = []
        /// The peer rules of the new configuration, by listener name.
        var peerPolicies: [String: PeerPolicy] = [:]
        /// Each listener of the new configuration, with the one that it replaces.
        var listenerChanges: [(old: Listener?, new: Listener)] = []
        /// The new HTTP/3 sockets of existing listeners, keyed by each listener's new name.
        var quicSocketsByListener: [String: [QUICSockets]] = [:]
    }

    private func planListenerReload(_ configuration: Configuration, listeners: [OpenListener], cause: ReloadCause)
        throws
        -> ListenerReloadPlan
    {
        try self.listenerResources.loadResources(for: configuration)
        if cause == .file { self.listenerResources.authCache.forgetSharedFiles() }
        var plan = ListenerReloadPlan()
        plan.removed = listeners
        do {
            let allKept = configuration.listeners.map { listener in
                let kept = plan.removed.filter {
                    $0.canBeReused(for: listener, inherited: self.listenerOpener.inheritedSockets)
                }
                plan.removed.removeAll {
                    $0.canBeReused(for: listener, inherited: self.listenerOpener.inheritedSockets)
                }
                return kept
            }
            let retiring = SocketsClosingOnReload(of: plan.removed)
            for (listener, kept) in zip(configuration.listeners, allKept) {
                let replaced: OpenListener? = kept.first ?? listeners.first { $0.name == listener.name }
                plan.peerPolicies[listener.name] = PeerPolicy(listener)
                plan.listenerChanges.append((replaced?.configuration, listener))
                if kept.isEmpty {
                    plan.addedListeners += try self.listenerOpener.bind(listener, sharingPortWith: retiring)
                }
                if let first = kept.first, !first.configuration.isHTTP3Enabled {
                    plan.quicSocketsByListener[listener.name] = try self.listenerOpener.bindQUIC(
                        for: listener,
                        at: first.address,
                        isInherited: first.isSocketInherited
                    )
                }
                let previous = kept.first?.tls
                let tls =
                    cause == .source && previous?.settings == listener.tls
                    ? previous
                    : try listener.tls.map {
                        try ListenerTLS(
                            $0,
                            issuedCertificates: self.listenerResources.issuedCertificates,
                            previous: previous
                        )
                    }
                for var open in kept {
                    let host = Endpoint(open.address).hostHeader
                    let settings = try ListenerSettings(
                        listener,
                        fallbackHost: host,
                        tls: tls,
                        limits: self.listenerResources.sharedResources(open.concurrencyLimits),
                        loopIdentity: self.listenerResources.cdnLoopID,
                        previous: cause == .source ? open.routes : nil
                    )
                    plan.settingsByOldName[open.name] = settings
                    (open.tls, open.routes) = (tls, settings.routes)
                    open.name = listener.name
                    open.configuration = listener
                    open.updateIfPaused { ($0.listener, $0.settings) = (listener, settings) }
                    plan.keptListeners.append(open)
                }
            }
        } catch {
            for bound in plan.addedListeners { bound.socket.close() }
            throw error
        }
        return plan
    }

    /// The backend TLS files that a reload read for one pool; empty for a plaintext pool.
    private struct LoadedPoolTLS: Sendable {
        /// The TLS settings of a pool that is new or changed.
        var newTLS: PoolTLS = PoolTLS()
        /// The existing TLS settings of an unchanged pool, with the newly read contents of its certificate files.
        var reloadedFiles: [(tls: BackendTLS, files: BackendTLS.Snapshot)] = []
    }

    /// Reads all pools' certificates without applying them.
    ///
    /// This runs off the control loop, which file I/O would block.
    private func readPoolTLSFiles(for configuration: Configuration, previous: PoolsBeforeReload) throws
        -> [LoadedPoolTLS]
    {
        try configuration.pools.map { pool in
            guard let current = previous.supervisor(for: pool)?.sharedPool else {
                return LoadedPoolTLS(newTLS: try PoolTLS(for: pool, logger: self.logger))
            }
            return LoadedPoolTLS(reloadedFiles: try current.allTLS.contexts.map { ($0, try $0.readTLSFiles()) })
        }
    }

    /// Returns each pool's supervisor, reusing the current one if at most the backend list has changed.
    private func supervisors(
        for configuration: Configuration,
        stickyKeys: [String: KeyRing],
        poolTLS: [LoadedPoolTLS],
        previous: PoolsBeforeReload
    ) async throws -> [PoolSupervisor] {
        let factory = self.supervisorFactory
        let seeds = self.state.withLockedValue { state in configuration.pools.map { _ in state.random.next() } }
        let current = configuration.pools.map { previous.supervisor(for: $0) }
        return try await self.controlLoop.submit {
            configuration.pools.indices.map { index in
                let (pool, same) = (configuration.pools[index], current[index])
                let ring = stickyKeys[pool.name]
                if let same, same.sharedPool.stickyCookieKeys == ring { return same }
                let used = same?.sharedPool.allTLS ?? poolTLS[index].newTLS
                return factory.makeSupervisor(
                    for: pool,
                    tls: used,
                    seed: seeds[index],
                    stickyKeys: ring,
                    previous: previous[pool.name]?.supervisor
                )
            }
        }.get()
    }
}

extension OpenListener {
    /// Whether this listener's socket can be reused for `listener` after a reload.
    ///
    /// A socket inherited from systemd is reused if both listeners select the same inherited sockets. Otherwise the
    /// addresses must match, and with port 0 the listener names too.
    fileprivate func canBeReused(for listener: Listener, inherited: [InheritedSocket]) -> Bool {
        guard self.acceptor?.hasSocketFailed == false,
            (self.configuration.udpSessionLimits == nil) == (listener.udpSessionLimits == nil)
        else {
            return false
        }
        let passed = inherited.filter { $0.matches(listener) }
        if self.isSocketInherited { return passed == inherited.filter { $0.matches(self.configuration) } }
        guard passed.isEmpty, self.configuration.address == listener.address else { return false }
        if case .ip(_, port: 0) = listener.address { return self.name == listener.name }
        return true
    }
}
