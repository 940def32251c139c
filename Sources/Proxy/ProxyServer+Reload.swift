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
    ///   - awaitsChecks: Whether new backends get a moment for their first health checks. Requests that find no other backend go to
    ///     unchecked ones, and wait where these do not accept yet.
    /// - Throws: ``ListeningSocket/Failure`` for a listener that cannot be opened; what is wrong with the keys of sticky
    ///   cookies; `CancellationError`. ``IncompleteReload`` when all is in force but a listener that an event loop had no room for.
    package func reload(_ configuration: Configuration, awaitsChecks: Bool = true) async throws {
        // At the start the sockets are bound before they are open; that lasts seconds at most.
        while !self.state.withLockedValue({ $0.isOpen }) { try await Task.sleep(for: .milliseconds(10)) }
        let before = self.state.withLockedValue { $0 }
        let former = FormerPools(before)
        let keys = try self.stickyKeys(configuration)
        let secured = try self.readCertificates(for: configuration, former: former)
        let quicKeys = try self.quic.readKeys(for: configuration)
        let collector = try self.collector(of: configuration)
        let plan = try self.plan(configuration, listeners: before.listeners)
        let supervisors = try await self.supervisors(
            for: configuration,
            keys: keys,
            secured: secured,
            former: former
        )
        let changes = zip(supervisors, configuration.pools).compactMap { supervisor, pool in
            former.pool(of: supervisor).flatMap { $0 == pool ? nil : ListChange(supervisor, from: $0, to: pool) }
        }
        let new = supervisors.filter { former.pool(of: $0) == nil }
        let present = Set(supervisors.map { ObjectIdentifier($0) })
        let replaced = before.supervisors.filter { !present.contains(ObjectIdentifier($0)) }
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
        if awaitsChecks {
            await self.awaitFirstResults { new.allSatisfy(\.shared.canServe) && changes.allSatisfy(\.canServe) }
        }
        let pools = supervisors.map(\.shared)
        let snapshots = try await self.controlLoop.submit {
            for change in changes { self.cluster.change(change.supervisor, to: change.backends) }
            for supervisor in replaced { supervisor.stop() }
            self.cluster.setPools(supervisors)
            return new.snapshots
        }.get()
        for worker in self.workers {
            try await worker.eventLoop.submit {
                worker.apply(pools, snapshots: snapshots)
                worker.apply(plan.settings)
                worker.certificatesChanged(of: renewed)
            }.get()
        }
        // First checks may have had their results before an event loop had the pools.
        try await self.controlLoop.submit { for supervisor in new { supervisor.update() } }.get()
        self.state.withLockedValue { state in
            state.serve(configuration, by: supervisors)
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

    private func plan(_ configuration: Configuration, listeners: [OpenListener]) throws -> ListenerPlan {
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
                let tls = try listener.tls.map { try ListenerTLS($0, issued: self.issued, previous: kept.first?.tls) }
                for var open in kept {
                    let host = Endpoint(open.address).hostField
                    plan.settings[open.name] = try ListenerSettings(
                        listener,
                        fallbackHost: host,
                        tls: tls,
                        limits: self.limits(open.slots),
                        loopIdentity: self.loopIdentity
                    )
                    open.tls = tls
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

/// A reload that changes nothing about a pool but its list of backends.
private struct ListChange: Sendable {
    let supervisor: PoolSupervisor
    let backends: [Pool.Backend]
    /// The old list with the new backends, which are checked meanwhile and get no work yet.
    let between: [Pool.Backend]

    init(_ supervisor: PoolSupervisor, from old: Pool, to new: Pool) {
        self.supervisor = supervisor
        self.backends = new.backends
        let known = Set(old.backends.map(\.name))
        let coming = new.backends.filter { !known.contains($0.name) }.map { backend in
            var backend = backend
            backend.weight = 0
            return backend
        }
        self.between = old.backends + coming
    }

    /// Whether backends are checked before they get work.
    var isChecked: Bool { self.supervisor.shared.pool.healthCheck != nil }

    /// Whether a backend of the new list is usable, or the first results of all of them are there.
    var canServe: Bool {
        let names = Set(self.backends.map(\.name))
        let all = zip(self.supervisor.shared.roster.backends, self.supervisor.shared.states.withLockedValue { $0 })
        let states = all.filter { names.contains($0.0.name) }.map(\.1)
        return states.contains(.up) || !states.contains(.unchecked)
    }
}

/// The pools before a reload, found by name: with thousands of them a search for each would take most of the time.
private struct FormerPools: Sendable {
    private let pools: [Pool]
    private let supervisors: [PoolSupervisor]
    private let indices: [String: Int]

    init(_ state: ProxyServer.State) {
        (self.pools, self.supervisors) = (state.configuration.pools, state.supervisors)
        self.indices = state.poolIndices
    }

    subscript(name: String) -> (pool: Pool, supervisor: PoolSupervisor)? {
        self.indices[name].map { (self.pools[$0], self.supervisors[$0]) }
    }

    /// The pool that a supervisor has now; nil for a new one.
    func pool(of supervisor: PoolSupervisor) -> Pool? {
        self[supervisor.shared.settings.name].flatMap { $0.supervisor === supervisor ? $0.pool : nil }
    }

    /// The supervisor that can go on with a pool; nil when there is none, or when more than the list of backends has changed.
    ///
    /// A backend that keeps its name and gets another address cannot be checked beside the old one.
    func supervisor(for pool: Pool) -> PoolSupervisor? {
        guard let former = self[pool.name], pool.isSame(as: former.pool) else { return nil }
        if pool.backends == former.pool.backends { return former.supervisor }
        let addresses = Dictionary(
            former.pool.backends.map { ($0.name, $0.address) },
            uniquingKeysWith: { first, _ in first }
        )
        let isMoved = pool.backends.contains { backend in
            addresses[backend.name].map { $0 != backend.address } ?? false
        }
        return isMoved ? nil : former.supervisor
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
