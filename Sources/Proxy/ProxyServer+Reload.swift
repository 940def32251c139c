package import ApusConfiguration
import Backends
import Balancing
import Base
import Certificates
import EventLoops
import Gossip
import Health
import Logging
import NIOConcurrencyHelpers
import NIOCore

/// A new configuration is in force, but for a listener that could not be opened in the end.
package struct IncompleteReload: Error {
    /// Why it could not be opened.
    package let reason: any Error
}

/// Why the data plane gets a new configuration.
package enum ReloadCause: Sendable {
    /// All files are read again, and new backends get a moment for their first health checks.
    case file
    /// Objects outside of the file have changed: it costs as much as pools and groups of routes differ.
    ///
    /// One object's checks must not hold up the others: requests that find no other backend go to unchecked ones, and wait where these
    /// do not accept yet.
    case source
}

/// A new configuration for a running data plane.
///
/// What can fail comes first: opening sockets and compiling routes. Then each event loop takes pools and routes over in one
/// step. Connections stay; a pool that did not change stays the same object; a backend that kept its name and address
/// keeps its counters and its health; exchanges end on the pool they began on.
extension ProxyServer {
    /// Applies a configuration whole, or throws and changes nothing.
    ///
    /// Only listeners and pools are applied. Not to be called again before it has returned.
    ///
    /// - Parameters:
    ///   - configuration: What to serve from now on.
    ///   - cause: What has changed.
    /// - Throws: ``ListeningSocket/Failure`` for a listener that cannot be opened; what is wrong with the keys of sticky
    ///   cookies; `CancellationError`. ``IncompleteReload`` when all is in force but a listener that an event loop had no room for.
    package func reload(_ configuration: Configuration, cause: ReloadCause = .file) async throws {
        // At the start the sockets are bound before they are open; that lasts seconds at most.
        while !self.state.withLockedValue({ $0.isOpen }) { try await Task.sleep(for: .milliseconds(10)) }
        let (former, listeners) = self.state.withLockedValue {
            (FormerPools($0, replacedBy: configuration.pools, cause: cause), $0.listeners)
        }
        var concerned = configuration
        concerned.pools = ChunkedList(former.indices.map { configuration.pools[$0] })
        let keys = try self.stickyKeys(concerned)
        let secured = try self.readCertificates(for: concerned, former: former)
        let quicKeys = try self.quic.readKeys(for: configuration)
        let collector = try self.collector(of: configuration)
        let plan = try self.plan(configuration, listeners: listeners, cause: cause)
        let supervisors = try await self.supervisors(for: concerned, keys: keys, secured: secured, former: former)
        let patch = ListPatch(count: configuration.pools.count, indices: former.indices, elements: supervisors)
        let changes = zip(supervisors, concerned.pools).compactMap { supervisor, pool in
            former.pool(of: supervisor).flatMap { $0 == pool ? nil : ListChange(supervisor, from: $0, to: pool) }
        }
        let new = supervisors.filter { former.pool(of: $0) == nil }
        let replaced = former.supervisors(except: supervisors)
        // From here on the configuration cannot be refused any more.
        self.spans.use(collector)
        self.quic.use(quicKeys)
        let renewed = secured.compactMap(\.renewal).filter { $0.tls.apply($0.files) }.map(\.tls)
        try await self.controlLoop.submit {
            for supervisor in new {
                // Until other members have told their results, this node has to check the backends itself.
                if !supervisor.shared.canServe { supervisor.checkingMembers = [self.maker.surroundings.nodeName] }
                supervisor.start()
            }
            for change in changes where change.isChecked { self.cluster.change(change.supervisor, to: change.between) }
        }.get()
        if cause == .file {
            await self.awaitFirstResults { new.allSatisfy(\.shared.canServe) && changes.allSatisfy(\.canServe) }
        }
        let pools = patch.map(\.shared)
        let snapshots = try await self.controlLoop.submit {
            for change in changes { self.cluster.change(change.supervisor, to: change.backends) }
            for supervisor in replaced { supervisor.stop() }
            self.cluster.setPools(patch)
            return new.snapshots
        }.get()
        for worker in self.workers {
            try await worker.eventLoop.submit {
                worker.apply(pools, snapshots: snapshots, settings: plan.settings)
                worker.certificatesChanged(of: renewed)
            }.get()
        }
        // First checks may have had their results before an event loop had the pools.
        try await self.controlLoop.submit { for supervisor in new { supervisor.update() } }.get()
        self.state.withLockedValue { state in
            state.serve(configuration, by: patch)
            state.listeners = plan.kept
        }
        self.maps.keep(configuration)
        for listener in plan.kept { listener.slots.apply(listener.configured) }
        await self.changeQUIC(adding: plan.quic)
        let failure = await self.open(plan.fresh)
        for listener in plan.removed {
            self.logger.notice("listener closed", metadata: ["listener": "\(listener.name)"])
            await listener.close { _ = await self.heartbeat() }
        }
        if let failure { throw IncompleteReload(reason: failure) }
    }

    /// Opens all listeners that can be opened, since the rest of their configuration is in force; returns the first failure.
    private func open(_ listeners: [BoundListener]) async -> (any Error)? {
        var failure: (any Error)?
        for bound in listeners {
            // The node may have begun to end meanwhile.
            guard !self.state.withLockedValue({ $0.isClosing }) else {
                bound.socket.close()
                continue
            }
            do {
                await self.keep(try await self.open(bound))
            } catch {
                failure = failure ?? error
            }
        }
        return failure
    }

    /// Waits a moment for the first checks of pools that are new, as at the start: until then they would answer 503.
    private func awaitFirstResults(_ areThere: () -> Bool) async {
        let end = ContinuousClock.now + Self.firstResultsPatience
        while !areThere(), .now < end {
            guard (try? await Task.sleep(for: .milliseconds(5))) != nil else { return }
        }
    }

    /// As long as a start waits at most.
    private static let firstResultsPatience = Duration.seconds(10)

    private struct ListenerPlan: Sendable {
        /// Listeners that stay open, under their new names.
        var kept: [OpenListener] = []
        /// New settings by the old names of those that stay open.
        var settings: [String: ListenerSettings] = [:]
        /// Listeners whose sockets were opened for this configuration.
        var fresh: [BoundListener] = []
        var removed: [OpenListener] = []
        /// The sockets of listeners that stay open and get HTTP/3, by their new names.
        var quic: [String: [QUICSockets]] = [:]
    }

    /// Reads what the settings of all listeners of a configuration are built with.
    func readForListeners(_ configuration: Configuration) throws {
        try self.maps.read(configuration)
        try self.signIns.readKeys(for: configuration)
        self.neverBanned.withLockedValue { $0 = configuration.neverBanned }
    }

    private func plan(_ configuration: Configuration, listeners: [OpenListener], cause: ReloadCause) throws
        -> ListenerPlan
    {
        try self.readForListeners(configuration)
        var plan = ListenerPlan()
        plan.removed = listeners
        do {
            let allKept = configuration.listeners.map { listener in
                let isPassed = self.inherited.contains { $0.isFor(listener) }
                let kept = plan.removed.filter { $0.isListening(for: listener, isPassed: isPassed) }
                plan.removed.removeAll { $0.isListening(for: listener, isPassed: isPassed) }
                return kept
            }
            let leaving = LeavingSockets(of: plan.removed)
            for (listener, kept) in zip(configuration.listeners, allKept) {
                if kept.isEmpty { plan.fresh += try self.bind(listener, beside: leaving) }
                if let first = kept.first, !first.configured.http3 {
                    plan.quic[listener.name] = try self.bindQUIC(
                        for: listener,
                        at: first.address,
                        isInherited: first.isInherited
                    )
                }
                let previous = kept.first?.tls
                let tls =
                    cause == .source && previous?.configured == listener.tls
                    ? previous : try listener.tls.map { try ListenerTLS($0, issued: self.issued, previous: previous) }
                for var open in kept {
                    let host = Endpoint(open.address).hostField
                    let settings = try ListenerSettings(
                        listener,
                        fallbackHost: host,
                        tls: tls,
                        limits: self.limits(open.slots),
                        loopIdentity: self.loopIdentity,
                        former: cause == .source ? open.routes : nil
                    )
                    plan.settings[open.name] = settings
                    (open.tls, open.routes) = (tls, settings.routes)
                    open.name = listener.name
                    open.configured = listener
                    plan.kept.append(open)
                }
            }
        } catch {
            for bound in plan.fresh { bound.socket.close() }
            throw error
        }
        return plan
    }

    /// What a reload read for the TLS of one pool's connections; nothing for a pool without.
    private struct SecuredPool: Sendable {
        /// The TLS settings of a pool that is new or changed.
        var made: BackendTLS?
        /// The TLS settings of a pool that stays, and what its files hold now.
        var renewal: (tls: BackendTLS, files: BackendTLS.Snapshot)?
    }

    /// Reads the certificates of all pools, and changes nothing.
    ///
    /// Files are read here and not on the control loop: that would hold up everything else there.
    private func readCertificates(for configuration: Configuration, former: FormerPools) throws -> [SecuredPool] {
        try configuration.pools.map { pool in
            guard let present = former.supervisor(for: pool)?.shared else {
                return SecuredPool(made: try BackendTLS.made(for: pool, logger: self.logger))
            }
            return SecuredPool(renewal: try present.tls.map { ($0, try $0.read()) })
        }
    }

    /// The supervisors for a configuration: the present one where a pool did not change, or only its list of backends.
    private func supervisors(
        for configuration: Configuration,
        keys: [String: KeyRing],
        secured: [SecuredPool],
        former: FormerPools
    ) async throws -> [PoolSupervisor] {
        let maker = self.maker
        let seeds = self.state.withLockedValue { state in configuration.pools.map { _ in state.random.next() } }
        let present = configuration.pools.map { former.supervisor(for: $0) }
        return try await self.controlLoop.submit {
            configuration.pools.indices.map { index in
                let (pool, same) = (configuration.pools[index], present[index])
                let ring = keys[pool.name]
                if let same, same.shared.stickyKeys == ring { return same }
                let used = same == nil ? secured[index].made : same?.shared.tls
                return maker.make(
                    pool,
                    tls: used,
                    seed: seeds[index],
                    stickyKeys: ring,
                    previous: former[pool.name]?.supervisor
                )
            }
        }.get()
    }
}

extension OpenListener {
    /// Whether this socket is the one that a listener of a new configuration wants; a port of 0 is any port, so the name
    /// decides then.
    ///
    /// `isPassed`: Whether systemd passed a socket for it, which counts before its address.
    fileprivate func isListening(for listener: Listener, isPassed: Bool) -> Bool {
        guard self.acceptor?.isBroken == false, (self.configured.sessions == nil) == (listener.sessions == nil) else {
            return false
        }
        if self.isInherited { return self.configured.socket == listener.socket }
        guard !isPassed, self.configured.address == listener.address else { return false }
        if case .ip(_, port: 0) = listener.address { return self.name == listener.name }
        return true
    }
}
