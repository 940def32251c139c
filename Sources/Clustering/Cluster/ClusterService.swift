import Base
package import Gossip
package import Logging
import NIOConcurrencyHelpers
package import NIOCore
import ServiceLifecycle

/// The service that connects a node to its cluster, gossiping over UDP and TCP on one event loop.
///
/// It reports events through ``ClusterHooks`` and announces the node's departure at shutdown. All methods may be called
/// from any thread at any time.
package final class ClusterService: Service {
    /// How long startup waits for seed DNS lookups when the advertised address depends on them.
    private static let seedLookupTimeout = TimeAmount.seconds(3)
    /// The number of gossip intervals for which the leave announcement is repeated to members that missed it.
    private static let leaveAnnouncementIntervals = 3

    let gossipDriver: GossipStateMachineDriver
    private let eventLoop: any EventLoop
    private let security: ClusterSettings.Security
    private let activeKeys: NIOLockedValueBox<KeyRing?>
    /// Resolved as soon as the sockets are bound.
    private let socketsBound = FutureValue<SocketAddress>()
    /// Resolved once the node has started gossiping.
    private let gossipStarted = FutureValue<SocketAddress>()

    /// Creates the service without opening any socket.
    ///
    /// All work runs on `eventLoop`. `wallClock` returns milliseconds since 1970. Throws if the key file is invalid.
    package init(
        settings: ClusterSettings,
        hooks: ClusterHooks,
        eventLoop: any EventLoop,
        wallClock: @escaping @Sendable () -> UInt64,
        logger: Logger
    ) throws(KeyFileError) {
        let keys: KeyRing? =
            switch settings.security {
            case .keyFile(let path): try ClusterKeyFile.read(at: path)
            case .insecure: nil
            }
        self.activeKeys = NIOLockedValueBox(keys)
        self.security = settings.security
        self.eventLoop = eventLoop
        self.gossipDriver = GossipStateMachineDriver(
            settings: settings,
            security: keys.map { .sealed($0) } ?? .insecure,
            hooks: hooks,
            eventLoop: eventLoop,
            wallClock: wallClock,
            logger: logger
        )
    }

    // MARK: Lifecycle

    /// Gossips until graceful shutdown or cancellation, then announces that the node leaves.
    ///
    /// - Throws: ``ClusterError`` when the address cannot be bound.
    package func run() async throws {
        do {
            try await self.start()
        } catch {
            for address in [self.socketsBound, self.gossipStarted] { address.resolve(.failure(error)) }
            await self.close()
            throw error
        }
        // Wait for graceful shutdown, or for cancellation if another service fails.
        try? await gracefulShutdown()
        await self.leave()
        await self.close()
    }

    /// Waits for the bound address, including the port that the kernel chose.
    package var boundAddress: SocketAddress {
        get async throws { try await self.gossipStarted.value() }
    }

    /// Waits until the address is bound, and throws if binding fails.
    package func waitUntilBound() async throws { _ = try await self.socketsBound.value() }

    private func start() async throws {
        let runner = self.gossipDriver
        let settings = runner.settings
        guard let wanted = settings.bindAddress else { return await self.startStandalone() }
        // Bind before the potentially slow disk read, so that startup fails immediately if the address is in use.
        let address = try await self.eventLoop.flatSubmit { runner.transport.openSockets(at: wanted) }.get()
        self.socketsBound.resolve(.success(address))
        let found = try await runner.overridePersister.load()
        let lookup = runner.addressMonitor.seedResolver.lookUp(settings.seeds)
        // Wait longer for the seeds' DNS lookup if the advertised address must be chosen from the network route to a seed.
        let usesLongTimeout = settings.advertiseAddress == nil && (PeerAddress(address)?.isUnspecified ?? true)
        let result = try? await lookup.withTimeout(usesLongTimeout ? Self.seedLookupTimeout : .milliseconds(50))
            .get()
        try await self.eventLoop.submit {
            if let result { runner.addressMonitor.apply(result) }
            try runner.start(
                boundAddress: address,
                savedOverrides: runner.overridePersister.restore(found, log: runner.logger)
            )
            if result == nil { runner.addressMonitor.applySeedLookupWhenComplete(lookup) }
        }.get()
        self.gossipStarted.resolve(.success(address))
    }

    /// Starts a node that has no cluster by loading its saved backend overrides.
    ///
    /// Opens no socket, and may be called before ``run()``.
    package func startStandalone() async {
        let runner = self.gossipDriver
        guard let found = try? await runner.overridePersister.load() else { return }
        try? await self.eventLoop.submit {
            runner.startStandalone(savedOverrides: runner.overridePersister.restore(found, log: runner.logger))
        }.get()
    }

    /// Shuts the service down, returning once the backend overrides are saved or saving has failed.
    package func close() async {
        let runner = self.gossipDriver
        try? await self.eventLoop.flatSubmit {
            runner.close()
            return runner.overridePersister.close()
        }.get()
    }

    /// Announces this node's departure, and waits briefly so that it can be repeated to members that missed it.
    ///
    /// The service then stays idle until it is closed.
    package func leave() async {
        let runner = self.gossipDriver
        let hasPeers = (try? await self.eventLoop.submit { runner.leave() }.get()) ?? false
        guard hasPeers else { return }
        let pause = TimeAmount(runner.settings.gossipInterval * Self.leaveAnnouncementIntervals)
        try? await self.eventLoop.scheduleTask(in: pause) {}.futureResult.get()
    }

    // MARK: Node interface

    /// Announces a change in this node's metadata.
    package func setMetadata(_ metadata: MemberMetadata) {
        let runner = self.gossipDriver
        self.eventLoop.execute {
            runner.metadata = metadata
            runner.dispatch(.metadata(metadata))
        }
    }

    /// Records that a health report has changed: all health reports are sampled again and sent with the next load report.
    package func healthReportsChanged() {
        let runner = self.gossipDriver
        self.eventLoop.execute { runner.areHealthReportsStale = true }
    }

    /// Sets a backend override, returning once it is applied locally and sent to the other members.
    ///
    /// - Parameters:
    ///   - subject: The backend property to override.
    ///   - value: The new value, or nil to clear the override.
    ///   - expiry: The expiry in milliseconds since 1970, or nil for none.
    ///   - targets: The server that the subject names.
    /// - Returns: False if there are too many overrides or the service is not running.
    @discardableResult
    package func setOverride(
        _ subject: BackendOverride.Subject,
        value: UInt32?,
        expiry: UInt64? = nil,
        targets: [BackendOverride.Target] = []
    ) async -> Bool {
        let runner = self.gossipDriver
        let isApplied = try? await self.eventLoop.submit {
            guard runner.lifecycle == .running else { return false }
            runner.dispatch(.setOverride(subject, value: value, expiry: expiry, targets: targets))
            return runner.view?.overrides.first { $0.subject == subject }?.value == value
        }.get()
        return isApplied ?? false
    }

    /// Stores the targets of these overrides, except of those that have been replaced meanwhile.
    package func setOverrideTargets(from retargeted: [BackendOverride]) {
        let runner: GossipStateMachineDriver = self.gossipDriver
        self.eventLoop.execute { runner.dispatch(.setOverrideTargets(retargeted)) }
    }

    /// Returns the active backend overrides, sorted by ``BackendOverride/Subject``.
    package func overrides() async -> [BackendOverride] {
        let runner = self.gossipDriver
        return (try? await runner.eventLoop.submit { runner.view?.overrides ?? [] }.get()) ?? []
    }

    /// Waits until all overrides of a kind are on disk.
    ///
    /// Returns an error message if they could not be saved.
    package func waitUntilOverridesSaved(_ kind: BackendOverride.Kind) async -> String? {
        let runner = self.gossipDriver
        return (try? await runner.eventLoop.flatSubmit { runner.overridePersister.whenSaved(kind) }.get()) ?? nil
    }

    /// Reports whether a backend's overrides are on disk.
    package func receipt(pool: String, backend: String) async -> OverrideReceipt {
        (try? await self.eventLoop.submit { self.receiptOnEventLoop(pool: pool, backend: backend) }.get())
            ?? OverrideReceipt()
    }

    /// The same as ``receipt(pool:backend:)``, for callers on the gossip event loop.
    package func receiptOnEventLoop(pool: String, backend: String) -> OverrideReceipt {
        self.eventLoop.assertInEventLoop()
        let active: [BackendOverride] = self.gossipDriver.view?.overrides ?? []
        return self.gossipDriver.overridePersister.receipt(
            for: active.filter { $0.subject.backend == backend && $0.subject.pool == pool }
        )
    }

    /// The cluster keys in use; nil in an insecure cluster.
    package var keys: KeyRing? { self.activeKeys.withLockedValue { $0 } }

    /// Rereads the key file without applying its keys.
    ///
    /// Returns nil in an insecure cluster.
    package func readKeyFile() throws(KeyFileError) -> KeyRing? {
        guard case .keyFile(let path) = self.security else { return nil }
        return try ClusterKeyFile.read(at: path)
    }

    /// Replaces the cluster keys.
    ///
    /// The first encrypts outgoing packets, and any of them can decrypt incoming ones.
    package func replaceKeys(_ ring: KeyRing) {
        self.activeKeys.withLockedValue { $0 = ring }
        let runner = self.gossipDriver
        self.eventLoop.execute { runner.transport.replaceKeys(ring) }
    }

    /// The cluster as this node sees it now.
    package func report() async -> ClusterReport {
        let runner = self.gossipDriver
        do {
            return try await self.eventLoop.submit { runner.report() }.get()
        } catch {
            // The event loop has shut down, so it is safe to read the gossip state from this thread.
            return runner.report()
        }
    }
}

/// Operator commands that remove members and check their connectivity.
extension ClusterService {
    /// Removes a dead or departed member from the whole cluster.
    package func forgetMember(_ name: String) async -> ForgetMemberResult {
        let runner = self.gossipDriver
        return (try? await runner.eventLoop.submit { runner.forgetMember(name) }.get()) ?? .unavailable
    }

    /// Checks connectivity between all members, which takes several seconds.
    ///
    /// Returns nil if this node is not in a cluster.
    package func surveyConnectivity() async -> ConnectivitySurveyResult? {
        let runner = self.gossipDriver
        return (try? await runner.eventLoop.flatSubmit { runner.surveyConnectivity() }.get()) ?? nil
    }
}

extension ConnectivitySurveyResult.Member {
    /// The member's advertised gossip address: `10.0.0.5:7946` or `[2001:db8::5]:7946`.
    package var displayAddress: String { self.address.displayString }
}

/// Application-level queries between members.
extension ClusterService {
    /// Sends an opaque query to the live members in `names`, or to all other live members if that is nil.
    ///
    /// The long timeout is four seconds, and the normal one is under a second. When connections are scarce, queries
    /// with different topics take turns.
    ///
    /// - Returns: The replies sorted by member name, or none if this node is not in a cluster.
    package func queryPeers(
        _ query: [UInt8],
        named names: Set<String>? = nil,
        topic: String? = nil,
        usesLongTimeout: Bool = false
    ) async
        -> [PeerQueryReply]
    {
        let runner = self.gossipDriver
        let replies = runner.eventLoop.flatSubmit {
            runner.queryPeers(query, named: names, topic: topic, usesLongTimeout: usesLongTimeout)
        }
        return (try? await replies.get()) ?? []
    }
}

/// Resolves names of backends through other members, for a node whose name servers do not respond.
extension ClusterService {
    /// Resolves a name through other members and returns the freshest result, if any.
    ///
    /// Takes up to three seconds.
    package func resolveNameThroughPeers(_ query: PeerServiceDiscoveryResult.Query) async
        -> PeerServiceDiscoveryResult?
    {
        let runner = self.gossipDriver
        return (try? await runner.eventLoop.flatSubmit { runner.resolveNameThroughPeers(query) }.get()) ?? nil
    }
}

/// Exchanges TLS certificates between members as opaque bytes, which the caller encodes and decodes.
extension ClusterService {
    /// Announces the new hash of this node's certificates, so that members whose hash differs request them.
    package func announceCertificates(_ digest: UInt64) {
        let runner = self.gossipDriver
        runner.eventLoop.execute { runner.announceCertificates(digest) }
    }

    /// Requests a member's certificates.
    ///
    /// Returns nil if there is no response or the cluster is insecure.
    package func requestCertificates(fromMember name: String, _ request: [UInt8]) async -> [UInt8]? {
        let runner = self.gossipDriver
        let response = try? await runner.eventLoop.flatSubmit { runner.requestCertificates(fromMember: name, request) }
            .get()
        return response ?? nil
    }
}

extension EventLoopFuture where Value: Sendable {
    /// Returns a future with the same result, which fails if it does not complete within `timeout`.
    fileprivate func withTimeout(_ timeout: TimeAmount) -> EventLoopFuture<Value> {
        let promise = self.eventLoop.makePromise(of: Value.self)
        let task = self.eventLoop.scheduleTask(in: timeout) { promise.fail(ClusterError.stopped) }
        self.whenComplete {
            task.cancel()
            promise.completeWith($0)
        }
        return promise.futureResult
    }
}

/// Why a node cannot join a cluster.
package enum ClusterError: Error, Sendable, Equatable, CustomStringConvertible {
    /// UDP or TCP cannot be bound to the address.
    case cannotBind(address: String, reason: String)
    /// There is no IP address to advertise at which others could reach the node.
    case nothingToAdvertise
    case stopped

    package var description: String {
        switch self {
        case .cannotBind(let address, let reason):
            "cluster: cannot listen on \(address): \(reason); the port must be free for both UDP and TCP"
        case .nothingToAdvertise: "cannot determine an address to advertise; set cluster.advertise"
        case .stopped: "the cluster service has stopped"
        }
    }
}
