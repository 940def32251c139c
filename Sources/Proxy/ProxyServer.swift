package import ApusConfiguration
package import Backends
import Balancing
import Base
package import Certificates
import EventLoops
package import Logging
import Logs
import NIOConcurrencyHelpers
package import NIOCore
package import Routing
import Statistics
package import Systemd

/// The data plane of one node: listeners, event loops, pools.
///
/// Life: ``start()``, ``beginAccepting()`` once requests can be served, then traffic, then ``stopAccepting()``,
/// ``drain(deadline:)`` and ``shutdown()``. What runs on the event loops is built here once and then belongs to them.
package final class ProxyServer: Sendable {
    let workers: [Worker]
    let controlLoop: any EventLoop
    let logger: Logger
    let maker: SupervisorMaker
    /// The sockets that systemd passed.
    let inherited: [InheritedSocket]
    /// Those of them that can serve HTTP/3, by their names.
    let inheritedQUIC: [String: [QUICSockets]]
    package let quic: QUICShared
    /// What the cluster's reports and decisions are for; only to be called on the control event loop.
    package let cluster: ClusterSide
    /// The token buckets of all rate limits; they outlive a reload.
    let buckets = BucketTable(salt: .random(in: .min ... .max))
    /// How many connections each client has, for all limits on that; they outlive a reload as well.
    let clientCounts = ClientCounts()
    package let bans: BanBook
    package let signIns: SignIns
    /// As of the configuration whose listeners are being built.
    let neverBanned = NIOLockedValueBox<[AddressRange]>([])
    /// Clients that limits turned away, until the log tells of them.
    let refused = NIOLockedValueBox(RefusedClients())
    /// What the log has of certificates that are about to expire: once a day.
    let expiries = NIOLockedValueBox(ToldReasons(interval: 86_400))
    /// The cache of checked passwords and tokens; it outlives a reload, too.
    let findings = ProofCache()
    /// The tables that values of requests are looked up in.
    let maps = MapShelf()
    /// Certificates that the node orders.
    package let issued = IssuedCertificates()
    /// The node's identity in ``LoopMark``: a random one, since names may be the same elsewhere.
    let loopIdentity = "apus-\(String(UInt64.random(in: .min ... .max), radix: 36))"
    /// The limit on all requests; nil for none.
    let requests: Slots?
    /// The limit on all client connections.
    let clients: Slots
    /// What that limit depends on.
    let room: NIOLockedValueBox<Room>
    let stickyKeys: StickyKeys
    let accessLogs: NIOLockedValueBox<AccessLogs>
    /// What all access logs lost, one after the other.
    let accessLogCounts: LogCounts
    /// Gets the spans of all event loops.
    let spans: SpanExporter
    /// The program's version, for others that are told about this node.
    let version: String
    let state: NIOLockedValueBox<State>

    /// What is served and what is open; changed by ``start()``, a reload and the end.
    struct State {
        private(set) var configuration: Configuration
        /// nil until somebody asks.
        private var describedListeners: [ListenerReport]?
        /// In the configuration's order.
        private(set) var supervisors: [PoolSupervisor]
        /// nil until somebody asks.
        private var judgedPools: [PoolShared]?
        /// By name.
        private(set) var poolIndices: [String: Int]
        var listeners: [OpenListener] = []
        /// Sockets that are bound and from which nobody accepts yet.
        var bound: [BoundListener] = []
        /// The one that is being registered with its event loop.
        var opening: BoundListener?
        /// Whether the listeners are closed or being closed.
        var isClosing = false
        /// The source of all random choices made later.
        var random: FastGenerator
        var isShutDown = false

        init(configuration: Configuration, supervisors: [PoolSupervisor], random: FastGenerator) {
            (self.configuration, self.supervisors, self.random) = (configuration, supervisors, random)
            self.poolIndices = Dictionary(uniqueKeysWithValues: configuration.pools.enumerated().map { ($1.name, $0) })
        }

        /// Notes what a reload has put in force.
        mutating func serve(_ configuration: Configuration, by patch: ListPatch<PoolSupervisor>) {
            let displaced = patch.displaced(in: self.supervisors).map(\.shared)
            for pool in displaced { self.poolIndices[pool.settings.name] = nil }
            for (index, supervisor) in patch.changes { self.poolIndices[supervisor.shared.settings.name] = index }
            patch.apply(to: &self.supervisors)
            (self.configuration, self.describedListeners) = (configuration, nil)
            if (displaced + patch.changes.map(\.element.shared)).contains(where: Self.isJudged) {
                self.judgedPools = nil
            }
        }

        private static func isJudged(_ pool: PoolShared) -> Bool {
            pool.pool.healthCheck != nil || pool.settings.isCritical
        }

        /// Notes a pool's other backends, and returns its supervisor; nil where they are the same, or more than they differs.
        mutating func change(_ pool: Pool) -> PoolSupervisor? {
            guard let index = self.poolIndices[pool.name], pool.isSame(as: self.configuration.pools[index]),
                pool != self.configuration.pools[index]
            else { return nil }
            self.configuration.pools[index] = pool
            return self.supervisors[index]
        }

        /// What the event loops share of each pool, in the configuration's order.
        var pools: [PoolShared] { self.supervisors.map(\.shared) }

        /// Those that readiness depends on, which is asked for ten times a second: with health checks, or critical.
        mutating func poolsOfReadiness() -> [PoolShared] {
            let pools = self.judgedPools ?? self.pools.filter(Self.isJudged)
            self.judgedPools = pools
            return pools
        }

        /// Whether all that was bound at the start is open.
        var isOpen: Bool { self.bound.isEmpty && self.opening == nil }

        /// What the configuration says of listeners, for reports.
        mutating func describeListeners() -> [ListenerReport] {
            if let all = self.describedListeners { return all }
            let pools = self.configuration.pools.map(\.name)
            let all = self.configuration.listeners.map { ListenerReport($0, pools: pools) }
            self.describedListeners = all
            return all
        }

        /// The next listener to open.
        mutating func takeBound() -> BoundListener? {
            guard !self.isClosing, !self.bound.isEmpty else { return nil }
            self.opening = self.bound.removeFirst()
            return self.opening
        }
    }

    /// Builds the data plane; nothing is opened but the access log.
    ///
    /// - Parameters:
    ///   - configuration: What to serve.
    ///   - nodeName: The node's name for `Proxy-Status`.
    ///   - loops: Begins the event loops of the data plane.
    ///   - controlLoop: Where health is watched.
    ///   - logger: For what operators can act on.
    ///   - inherited: The sockets that systemd passed.
    ///   - stickyKeys: The keys of pools with sticky cookies.
    ///   - quic: The keys of HTTP/3, and the names that its connections have.
    ///   - version: The program's version.
    ///   - failedToConnect: Called with backends that no connection reaches, at most once a second for each; returns at once.
    ///   - now: The monotonic time by which the health of backends is judged.
    ///   - seed: The seed of all random choices of this node.
    /// - Throws: What is wrong with a pool's certificates or with the keys of sticky cookies; the system's error for event loops
    ///   that get no descriptors. An access log that cannot be opened is tried again, and told of by ``reviewAccessLog()``.
    package init(
        configuration: Configuration,
        nodeName: String,
        loops: LoopStart,
        controlLoop: any EventLoop,
        logger: Logger,
        inherited: [InheritedSocket] = [],
        stickyKeys: @escaping StickyKeys = { _ in [:] },
        quic: QUICShared = QUICShared(),
        version: String = "",
        failedToConnect: @escaping ConnectFailures = { _, _ in },
        now: @escaping @Sendable () -> Duration = { PoolSupervisor.now },
        seed: UInt64
    ) throws {
        (self.version, self.stickyKeys, self.bans) = (version, stickyKeys, BanBook(node: nodeName))
        (self.inherited, self.inheritedQUIC, self.quic) = (inherited, QUICSockets.all(of: inherited), quic)
        (self.controlLoop, self.logger) = (controlLoop, logger)
        self.signIns = SignIns(keys: quic.source, eventLoop: controlLoop, logger: logger)
        var (random, counts) = (FastGenerator(seed: seed), LogCounts())
        let accessLog = AccessLog(configuration.log, counts: counts)
        self.accessLogCounts = counts
        self.accessLogs = NIOLockedValueBox(AccessLogs(present: accessLog))
        let answers = AnswerBook(nodeName: nodeName)
        // Comes first since it may throw: nothing runs yet that would have to be stopped.
        let keys = try stickyKeys(configuration)
        let secured = try configuration.pools.map { try BackendTLS.made(for: $0, logger: logger) }
        self.spans = SpanExporter(logger: logger)
        self.spans.use(try Self.collector(of: configuration, for: nodeName, version: version, on: controlLoop))
        let workers = try loops.workers(accessLog, answers, &random)
        self.workers = workers
        let maker = SupervisorMaker(
            workers: workers,
            post: SnapshotPost(to: workers),
            controlLoop: controlLoop,
            surroundings: PoolSurroundings(
                nodeName: nodeName,
                zone: configuration.node.zone,
                isClustered: configuration.cluster != nil,
                connectFailures: failedToConnect,
                now: now
            ),
            logger: logger
        )
        self.maker = maker
        self.cluster = ClusterSide(
            gossipInterval: configuration.cluster?.gossipInterval ?? .milliseconds(100),
            buckets: self.buckets,
            clients: self.clientCounts,
            logger: logger
        )
        let supervisors = zip(configuration.pools, secured).map { pool, tls in
            maker.make(pool, tls: tls, seed: random.next(), stickyKeys: keys[pool.name], previous: nil)
        }
        self.requests = configuration.node.maxRequests.map { Slots(limit: $0) }
        let room = Self.room(configuration.node, loops: workers.count)
        self.room = NIOLockedValueBox(room)
        let clients = Slots(limit: room.ceiling.value)
        self.clients = clients
        for worker in workers {
            worker.clients.slots = clients
            worker.spans.exporter = self.spans
            worker.meet(workers)
            worker.apply(ListPatch(all: supervisors.map(\.shared)), snapshots: supervisors.snapshots)
        }
        self.state = NIOLockedValueBox(State(configuration: configuration, supervisors: supervisors, random: random))
        // Before anything runs: decisions that were kept hold from the moment they are read.
        self.cluster.setPools(ListPatch(all: supervisors))
    }

    // MARK: Start

    /// Binds all listeners; clients wait in the kernel's queues until ``beginAccepting()``.
    ///
    /// - Throws: ``ListeningSocket/Failure`` for a listener that cannot be bound; those bound before it are closed.
    package func bindListeners() async throws {
        do {
            let configuration = self.state.withLockedValue { $0.configuration }
            try self.readForListeners(configuration)
            self.quic.use(try self.quic.readKeys(for: configuration))
            for listener in configuration.listeners {
                let bound = try self.bind(listener)
                self.state.withLockedValue { $0.bound += bound }
            }
        } catch {
            await self.stopAccepting()
            throw error
        }
    }

    package func start() async {
        let supervisors = self.state.withLockedValue { $0.supervisors }
        // The control loop runs until the node has ended.
        try? await self.controlLoop.submit {
            for supervisor in supervisors { supervisor.start() }
            if self.maker.surroundings.isClustered { self.cluster.start(on: self.controlLoop) }
        }.get()
    }

    /// Begins to accept on all listeners that are bound.
    ///
    /// - Throws: What keeps one from being registered with its event loop; all are closed then.
    package func beginAccepting() async throws {
        while let bound = self.state.withLockedValue({ $0.takeBound() }) {
            do {
                await self.keep(try await self.open(bound))
            } catch {
                self.state.withLockedValue { $0.opening = nil }
                await self.stopAccepting()
                throw error
            }
        }
    }

    /// Remembers a listener that was just opened; closes it where the node has begun to end.
    func keep(_ open: OpenListener) async {
        let isClosing = self.state.withLockedValue { state in
            state.opening = nil
            if !state.isClosing { state.listeners.append(open) }
            return state.isClosing
        }
        if isClosing { await open.close { _ = await self.heartbeat() } }
    }

    /// The listeners' names and the addresses they are bound to, with the ports that the kernel chose.
    package var listeners: [(name: String, address: Endpoint)] {
        self.state.withLockedValue { state in
            let bound = [state.opening].compactMap(\.self) + state.bound
            return state.listeners.map { ($0.name, Endpoint($0.address)) }
                + bound.map { ($0.listener.name, Endpoint($0.socket.localAddress)) }
        }
    }

    /// Names of listeners whose socket broke, so that they accept no more.
    package var brokenListeners: [String] {
        self.state.withLockedValue { $0.listeners }.filter { $0.acceptor?.isBroken ?? false }.map(\.name)
    }

    /// Waits until every event loop has run a task, and the control loop too, which checks backends and serves the cluster and
    /// operators.
    ///
    /// - Returns: Whether all of them answered; it does not return while one hangs.
    package func isAlive() async -> Bool {
        guard await self.heartbeat() else { return false }
        return (try? await self.controlLoop.submit {}.get()) != nil
    }

    /// Waits until every event loop has run a task.
    ///
    /// - Returns: Whether all of them answered; it does not return while one hangs.
    package func heartbeat() async -> Bool {
        for worker in self.workers {
            guard (try? await worker.eventLoop.submit {}.get()) != nil else { return false }
        }
        return true
    }

    // MARK: End

    /// Closes the listeners; connections go on, and each response from now on ends its connection.
    package func stopAccepting() async {
        let (open, bound) = self.state.withLockedValue { state in
            state.isClosing = true
            let before = (state.listeners, state.bound)
            for index in state.listeners.indices {
                (state.listeners[index].acceptor, state.listeners[index].quic) = (nil, [])
            }
            state.bound = []
            return before
        }
        for listener in bound { listener.socket.close() }
        // Draining begins before the sockets close, so that answers given meanwhile say that their connection ends.
        for worker in self.workers {
            try? await worker.eventLoop.submit { worker.beginDraining() }.get()
        }
        for listener in open { await listener.close { _ = await self.heartbeat() } }
    }

    /// Waits until no client connection is left, or the deadline.
    ///
    /// A connection between two requests is closed once its client was silent for a second: a request that is on its way
    /// at the moment of closing would be lost. Streams of tcp listeners end by themselves or at the deadline: nobody but
    /// their sides can tell whether they are done.
    ///
    /// - Returns: Exchanges and streams that were still under way at the deadline.
    package func drain(deadline: ContinuousClock.Instant) async -> Int {
        while true {
            var connections = 0
            var exchanges = 0
            for worker in self.workers {
                let counts = try? await worker.eventLoop.submit {
                    worker.closeQuietConnections(quiet: Self.quiet, now: NIODeadline.now().uptimeNanoseconds)
                    return (worker.clientCount, worker.exchangeCount)
                }.get()
                connections += counts?.0 ?? 0
                exchanges += counts?.1 ?? 0
            }
            if connections == 0 || ContinuousClock.now >= deadline { return exchanges }
            guard (try? await Task.sleep(for: .milliseconds(10))) != nil else { return exchanges }
        }
    }

    /// Nanoseconds of silence after which a client is taken not to be sending.
    private static let quiet: UInt64 = 1_000_000_000

    /// Ends all that is left and writes the rest of the access log; a second call does nothing.
    package func shutdown() async {
        let (wasShutDown, supervisors) = self.state.withLockedValue { state in
            defer { state.isShutDown = true }
            return (state.isShutDown, state.supervisors)
        }
        guard !wasShutDown else { return }
        await self.stopAccepting()
        try? await self.controlLoop.submit {
            self.cluster.stop()
            for supervisor in supervisors { supervisor.stop() }
        }.get()
        for worker in self.workers {
            try? await worker.eventLoop.submit { worker.stop() }.get()
            try? await worker.sockets.shutdownGracefully()
        }
        await self.closeAccessLogs()
        await self.spans.finish()
    }
}
