import Base
package import Gossip
package import Logging
package import NIOCore
import ServiceLifecycle

/// Connects a node to its cluster: gossips over UDP and TCP on one event loop, and passes on to the node what it learns.
///
/// Runs until it is told to shut down; then it announces that the node leaves. All its functions may be called from any thread,
/// before, while and after it runs.
package final class ClusterService: Service {
    /// How long the start waits for the look-up of seeds when the node's own address depends on it.
    private static let lookupPatience = TimeAmount.seconds(3)
    /// Gossip intervals after the announcement that the node leaves, during which it is repeated to members that missed it.
    private static let lingerIntervals = 3

    let runner: ClusterRunner
    private let eventLoop: any EventLoop
    private let security: ClusterSettings.Security
    /// Resolved as soon as the sockets are bound.
    private let opened = FutureValue<SocketAddress>()
    /// Resolved once the node takes part in the cluster.
    private let bound = FutureValue<SocketAddress>()

    /// Creates the service without opening any socket.
    ///
    /// - Parameters:
    ///   - settings: The cluster's settings.
    ///   - hooks: The node's callbacks.
    ///   - eventLoop: The event loop that everything runs on.
    ///   - wallClock: Milliseconds since 1970.
    ///   - logger: For what operators can act on.
    /// - Throws: What is wrong with the key file.
    package init(
        settings: ClusterSettings,
        hooks: ClusterHooks,
        eventLoop: any EventLoop,
        wallClock: @escaping @Sendable () -> UInt64,
        logger: Logger
    ) throws(KeyFileError) {
        let security: ClusterSecurity =
            switch settings.security {
            case .keyFile(let path): .sealed(try KeyFile.read(at: path))
            case .insecure: .insecure
            }
        self.security = settings.security
        self.eventLoop = eventLoop
        self.runner = ClusterRunner(
            settings: settings,
            security: security,
            hooks: hooks,
            eventLoop: eventLoop,
            wallClock: wallClock,
            logger: logger
        )
    }

    // MARK: Life

    /// Gossips until graceful shutdown or cancellation, then announces that the node leaves.
    ///
    /// - Throws: ``ClusterError`` when the address cannot be bound.
    package func run() async throws {
        do {
            try await self.start()
        } catch {
            for address in [self.opened, self.bound] { address.resolve(.failure(error)) }
            await self.close()
            throw error
        }
        // Ends by graceful shutdown, or by cancellation when another service failed.
        try? await gracefulShutdown()
        await self.leave()
        await self.close()
    }

    /// The address bound to, once it is, with the port that the kernel chose.
    package var boundAddress: SocketAddress {
        get async throws { try await self.bound.value() }
    }

    /// Returns when the address is bound.
    ///
    /// - Throws: Why it cannot be.
    package func untilBound() async throws { _ = try await self.opened.value() }

    private func start() async throws {
        let runner = self.runner
        let settings = runner.settings
        guard let wanted = settings.bindAddress else { return await self.startAlone() }
        // Binds before reading from the disk, which may take long: if the address is in use, the node should end at once.
        let address = try await self.eventLoop.flatSubmit { runner.open(at: wanted) }.get()
        self.opened.resolve(.success(address))
        let found = try await runner.keeper.find()
        let lookup = runner.seedLookup.look(up: settings.seeds)
        // Waits longer for the look-up of seeds only if the node's own address depends on it.
        let isPatient = settings.advertise == nil && (PeerAddress(address)?.isUnspecified ?? true)
        let findings = try? await lookup.orNil(after: isPatient ? Self.lookupPatience : .milliseconds(50)).get()
        try await self.eventLoop.submit {
            if let findings { runner.apply(findings) }
            try runner.start(bound: address, kept: runner.keeper.restore(found, log: runner.logger))
            if findings == nil { runner.lookUp(lookup) }
        }.get()
        self.bound.resolve(.success(address))
    }

    /// Starts at a node without a cluster, which need not wait for ``run()``: reads its decisions, and opens no socket.
    package func startAlone() async {
        let runner = self.runner
        guard let found = try? await runner.keeper.find() else { return }
        try? await self.eventLoop.submit {
            runner.startAlone(kept: runner.keeper.restore(found, log: runner.logger))
        }.get()
    }

    /// Closes everything; returns when all decisions are written, or that has failed.
    package func close() async {
        let runner = self.runner
        try? await self.eventLoop.flatSubmit {
            runner.close()
            return runner.keeper.close()
        }.get()
    }

    /// Announces that this node leaves; returns when that was sent, and members that missed it had time to be reminded.
    ///
    /// The service keeps running, but does nothing more.
    package func leave() async {
        let runner = self.runner
        let isHeard = (try? await self.eventLoop.submit { runner.leave() }.get()) ?? false
        guard isHeard else { return }
        let pause = TimeAmount(runner.settings.gossipInterval * Self.lingerIntervals)
        try? await self.eventLoop.scheduleTask(in: pause) {}.futureResult.get()
    }

    // MARK: Requests of the node

    /// Announces changed facts of this node.
    package func setFacts(_ facts: NodeFacts) {
        let runner = self.runner
        self.eventLoop.execute {
            runner.facts = facts
            runner.feed(.facts(facts))
        }
    }

    /// Notes that an opinion has changed: all opinions are sampled again and sent with the next load report.
    package func opinionsChanged() {
        let runner = self.runner
        self.eventLoop.execute { runner.areOpinionsStale = true }
    }

    /// Makes an operator's decision; returns when it is in force here and has been sent to the others.
    ///
    /// - Parameters:
    ///   - subject: The subject of the decision.
    ///   - value: The decision; nil takes an earlier one back.
    ///   - expiry: When it ends by itself, in milliseconds since 1970; nil for never.
    /// - Returns: Whether it is in force: not when there are too many decisions, or the service does not run.
    @discardableResult
    package func decide(_ subject: Decision.Subject, value: UInt32?, expiry: UInt64? = nil) async -> Bool {
        let runner = self.runner
        let isHeld = try? await self.eventLoop.submit {
            guard runner.life == .running else { return false }
            runner.feed(.decide(subject, value: value, expiry: expiry))
            return runner.view?.decisions.first { $0.subject == subject }?.value == value
        }.get()
        return isHeld ?? false
    }

    /// The decisions in force, sorted by subject.
    package func decisions() async -> [Decision] {
        let runner = self.runner
        return (try? await runner.eventLoop.submit { runner.view?.decisions ?? [] }.get()) ?? []
    }

    /// Waits until all decisions of a kind are on this node's disk.
    ///
    /// - Returns: Why they are not, so that they may not outlive the node; nil when they are.
    package func whenKept(_ kind: Decision.Kind) async -> String? {
        let runner = self.runner
        return (try? await runner.eventLoop.flatSubmit { runner.keeper.whenKept(kind) }.get()) ?? nil
    }

    /// Reads the key file again without using its keys yet.
    ///
    /// - Returns: Its keys; nil in an insecure cluster, where there is nothing to read.
    /// - Throws: What is wrong with the file.
    package func readKeys() throws(KeyFileError) -> KeyRing? {
        guard case .keyFile(let path) = self.security else { return nil }
        return try KeyFile.read(at: path)
    }

    /// Replaces the keys: the first one seals from now on, and packets sealed with any of them are opened.
    package func replaceKeys(_ ring: KeyRing) {
        let runner = self.runner
        self.eventLoop.execute { runner.replaceKeys(ring) }
    }

    /// The cluster as this node sees it now.
    package func report() async -> ClusterReport {
        let runner = self.runner
        do {
            return try await self.eventLoop.submit { runner.report() }.get()
        } catch {
            // The event loop has ended, so no other code uses the runner at the same time.
            return runner.report()
        }
    }
}

/// Requests of operators to the cluster, besides decisions.
extension ClusterService {
    /// Makes all members forget one that is dead or has left.
    ///
    /// - Parameter name: The member's name.
    /// - Returns: Whether that was done, or why not.
    package func forget(_ name: String) async -> Forgetting {
        let runner = self.runner
        return (try? await runner.eventLoop.submit { runner.forgetMember(name) }.get()) ?? .unavailable
    }

    /// Makes each member check which others it reaches; takes some seconds.
    ///
    /// - Returns: What was found; nil when this node takes no part in the cluster.
    package func surveyPaths() async -> PathFindings? {
        let runner = self.runner
        return (try? await runner.eventLoop.flatSubmit { runner.surveyPaths() }.get()) ?? nil
    }
}

extension PathFindings.Member {
    /// The address that it advertises for gossip: `10.0.0.5:7946` or `[2001:db8::5]:7946`.
    package var addressText: String { self.address.text }
}

/// Questions of the members' programs.
extension ClusterService {
    /// Asks the programs of other living members; takes up to a second where one does not answer.
    ///
    /// - Parameters:
    ///   - question: The question's bytes, which only the programs interpret.
    ///   - names: The members to ask; nil for all.
    ///   - isPatient: Whether a member has four seconds to answer, in place of less than one.
    /// - Returns: The replies, sorted by the members' names; none while this node takes no part in the cluster.
    package func inquire(_ question: [UInt8], of names: Set<String>? = nil, isPatient: Bool = false) async
        -> [InquiryReply]
    {
        let runner = self.runner
        let replies = runner.eventLoop.flatSubmit { runner.inquire(question, of: names, isPatient: isPatient) }
        return (try? await replies.get()) ?? []
    }
}

/// Resolves names of backends through other members, for a node whose name servers do not answer.
extension ClusterService {
    /// Asks other members what a name resolves to; takes up to three seconds if they do not answer.
    ///
    /// - Parameter question: The name, and which of its records are wanted.
    /// - Returns: The most recent list that any of them has, with its age; nil when none of those asked has one.
    package func find(_ question: NameList.Question) async -> NameList? {
        let runner = self.runner
        return (try? await runner.eventLoop.flatSubmit { runner.find(question) }.get()) ?? nil
    }
}

/// How members share certificates, in a form that the caller chooses.
extension ClusterService {
    /// This node's certificates have changed: announces their hash, so that members with another hash ask for them.
    package func announceCertificates(_ digest: UInt64) {
        let runner = self.runner
        runner.eventLoop.execute { runner.announceCertificates(digest) }
    }

    /// Asks a member for its certificates.
    ///
    /// - Returns: Its answer; nil when it gives none, and in an insecure cluster.
    package func askForCertificates(of name: String, _ question: [UInt8]) async -> [UInt8]? {
        let runner = self.runner
        let answer = try? await runner.eventLoop.flatSubmit { runner.askForCertificates(of: name, question) }.get()
        return answer ?? nil
    }
}

extension EventLoopFuture where Value: Sendable {
    /// The same result, or a failure if it takes longer than this.
    fileprivate func orNil(after time: TimeAmount) -> EventLoopFuture<Value> {
        let promise = self.eventLoop.makePromise(of: Value.self)
        let task = self.eventLoop.scheduleTask(in: time) { promise.fail(ClusterError.ended) }
        self.whenComplete {
            task.cancel()
            promise.completeWith($0)
        }
        return promise.futureResult
    }
}

/// Why a node cannot take part in a cluster.
package enum ClusterError: Error, Sendable, Equatable, CustomStringConvertible {
    /// UDP or TCP cannot be bound to the address.
    case cannotBind(address: String, reason: String)
    /// There is no IP address to advertise at which others could reach the node.
    case nothingToAdvertise
    case ended

    /// What is wrong and what to do.
    package var description: String {
        switch self {
        case .cannotBind(let address, let reason):
            "cluster: cannot listen on \(address): \(reason); both UDP and TCP must be free there"
        case .nothingToAdvertise: "there is no address at which others reach this node; set cluster.advertise"
        case .ended: "the cluster's service has ended"
        }
    }
}
