import Gossip
import Logging
import NIOCore

/// Runs the gossip machine: passes network and timer events to it, and carries out the effects that it returns.
///
/// Confined to its event loop.
final class ClusterRunner: @unchecked Sendable {
    enum Lifecycle {
        /// Not started yet.
        ///
        /// Can become running or closed.
        case idle
        /// Participating in the cluster.
        ///
        /// Can become left or closed.
        case running
        /// The node has announced its departure and repeats it to members that missed it.
        ///
        /// Can become closed.
        case left
        /// The runner has shut down and its sockets are closed.
        ///
        /// This state is final.
        case closed
    }

    let settings: ClusterSettings
    let hooks: ClusterHooks
    let eventLoop: any EventLoop
    let logger: Logger
    let wallClock: @Sendable () -> UInt64
    let persister: OverridePersister
    let seedLookup: SeedLookup

    var lifecycle = Lifecycle.idle
    /// The gossip machine; nil before the start.
    var machine: GossipMachine?
    var localIdentity: MemberIdentity
    var metadata: MemberMetadata
    var sealer: PacketSealer
    var opener: PacketOpener
    var seeds: SeedTable
    var addresses: LocalGossipAddresses?
    var socket: GossipSocket?
    lazy var server = self.makeTCPServer()
    lazy var client = GossipTCPClient(
        maxFrameSize: PacketSealer.maxFrameSize(maxTransfer: self.settings.gossip.maxTransferBytes),
        timeout: TimeAmount(self.settings.gossip.exchangeTimeout),
        eventLoop: self.eventLoop
    )

    /// The client for peer queries, which bypass the gossip machine.
    lazy var peerQueryClient = self.makeQueryClient()

    var view: ClusterView?
    /// The latest load and message time of each member in the last view, by name.
    var memberLoads: [String: MemberLoad] = [:]
    var isJoined = false
    /// The number of connections that were closed without a response, by member address.
    var missingResponseCounts: [PeerAddress: Int] = [:]
    var seedDiagnostics: SeedDiagnostics
    /// The seed problems that were last logged.
    var loggedSeedProblems: [ClusterReport.Problem] = []
    /// The overrides to save, as the machine last reported them.
    var savedOverrides: [BackendOverride] = []
    var localLoad = LoadReport()
    var traffic = TrafficCounters()
    var log: DeduplicatingLog
    /// Callers waiting for the result of a connectivity survey.
    var surveyWaiters: [EventLoopPromise<ConnectivitySurveyResult?>] = []
    /// Callers waiting for a peer DNS lookup.
    var peerLookupWaiters: [PeerLookupResult.Question: [EventLoopPromise<PeerLookupResult?>]] = [:]

    /// The hash of this node's certificates; nil as long as it shares none.
    var certificateDigest: UInt64?
    /// Requests for certificates in progress, by the names of the members asked.
    var certificateRequests: [String: PendingCertificateRequest] = [:]

    /// Gossip events queued while another event was being processed.
    private var pendingEvents: [GossipEvent] = []
    private var isProcessingEvent = false
    /// The identity with a later epoch that the cluster remembers for this node's name, until the machine is restarted.
    private var supersededBy: MemberIdentity?
    /// Another live node with this node's name, until the conflict is resolved.
    private var conflictingNode: (identity: MemberIdentity, address: PeerAddress)?
    /// Whether the seed list includes members known before the gossip state machine was restarted.
    var seedsIncludeFormerMembers = false
    var gossipRestartedAt: Duration?
    /// The earliest time for the next response to a packet with an outdated epoch.
    var nextStaleEpochResponseAt = Duration.zero

    /// The time at which the gossip state machine requested its next timer event.
    private var wakeAt: Duration?
    private var timer: (at: Duration, task: Scheduled<Void>)?
    var healthReportsSampledAt: Duration?
    var areHealthReportsStale = true
    var periodicTasks: [RepeatedTask] = []
    var isResolvingSeeds = false
    var nextSeedLookupAt = Duration.zero
    var nextAddressCheckAt = Duration.zero

    init(
        settings: ClusterSettings,
        security: ClusterSecurity,
        hooks: ClusterHooks,
        eventLoop: any EventLoop,
        wallClock: @escaping @Sendable () -> UInt64,
        logger: Logger
    ) {
        var settings = settings
        settings.gossip.maxPayload = min(
            settings.gossip.maxPayload,
            PacketSealer.maxPayload(name: settings.nodeName)
        )
        self.settings = settings
        self.hooks = hooks
        self.eventLoop = eventLoop
        self.logger = logger
        self.wallClock = wallClock
        self.log = DeduplicatingLog(logger)
        self.persister = OverridePersister(
            in: settings.stateDirectory,
            nodeName: settings.nodeName,
            adoptionPolicy: settings.adoptionPolicy,
            eventLoop: eventLoop
        )
        self.seedLookup = SeedLookup(eventLoop: eventLoop, settings: settings.seedLookupOptions)
        let local = MemberIdentity(name: settings.nodeName, epoch: settings.epoch)
        self.localIdentity = local
        self.metadata = settings.metadata
        let maxTransfer = settings.gossip.maxTransferBytes
        self.sealer = PacketSealer(
            localIdentity: local,
            cluster: settings.clusterName,
            security: security,
            maxTransfer: maxTransfer
        )
        self.opener = PacketOpener(
            localIdentity: local,
            cluster: settings.clusterName,
            security: security,
            maxTransfer: maxTransfer
        )
        self.seeds = SeedTable(settings.seeds)
        self.seedDiagnostics = SeedDiagnostics(gracePeriod: settings.seedLookupOptions.gracePeriod)
    }

    /// The monotonic time.
    var now: Duration { .nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds)) }

    /// The current monotonic and wall-clock time, as passed to the gossip state machine.
    var gossipTime: GossipTime { GossipTime(monotonic: self.now, wallMilliseconds: self.wallClock()) }

    // MARK: Steps

    /// Passes an event to the machine, and carries out the effects that it returns.
    func dispatch(_ event: GossipEvent) {
        self.eventLoop.assertInEventLoop()
        self.pendingEvents.append(event)
        self.processEvents()
    }

    /// Carries out effects, then processes the events that these have caused.
    func perform(_ effects: [GossipEffect]) {
        let wasStepping = self.isProcessingEvent
        self.isProcessingEvent = true
        self.performInOrder(effects)
        self.isProcessingEvent = wasStepping
        self.processEvents()
    }

    private func processEvents() {
        guard !self.isProcessingEvent else { return }
        self.isProcessingEvent = true
        while !self.pendingEvents.isEmpty {
            let event = self.pendingEvents.removeFirst()
            guard let effects = self.machine?.step(now: self.gossipTime, event: event) else { continue }
            self.performInOrder(effects)
        }
        self.isProcessingEvent = false
        if let supersededBy {
            self.supersededBy = nil
            self.restartWithNewEpoch(after: supersededBy)
        }
        if let conflictingNode {
            self.conflictingNode = nil
            self.resolveNameConflict(with: conflictingNode.identity, at: conflictingNode.address)
        }
    }

    /// Executes effects in order, but defers `joined` to the end so that the node already knows the members.
    private func performInOrder(_ effects: [GossipEffect]) {
        var isJoined = false
        for effect in effects {
            if case .joined = effect { isJoined = true } else { self.perform(effect) }
        }
        if isJoined { self.handleJoined() }
    }

    private func perform(_ effect: GossipEffect) {
        switch effect {
        case .send(let payload, let address): self.send(payload, to: address)
        case .exchange(let id, let address, let request): self.startExchange(id, with: address, request)
        case .wake(let time): self.wake(at: time)
        case .publish(let view): self.publish(view)
        case .load(let member, let report): self.receive(report, from: member)
        case .healthReports(let member, let healthReports): self.hooks.onHealthReports(member, healthReports)
        case .memberGone(let member): self.handleMemberGone(member)
        case .persistOverrides(let overrides):
            self.savedOverrides = overrides
            self.persister.save(overrides) { self.log.logSaveFailure($0, now: self.now) }
        case .joined: self.handleJoined()
        case .noPeersFound: self.logNoPeersFound()
        case .nameConflict(let holder, let address): self.conflictingNode = (holder, address)
        case .staleEpoch(let holder): self.supersededBy = holder
        case .surveyCompleted(let result): self.completeSurvey(result)
        case .resolved(let question, let list): self.completeLookup(list, for: question)
        case .certificateDigest(let digest, let member): self.hooks.onCertificateDigest(member.name, digest)
        case .certificates(let response, let name): self.completeCertificateRequest(response, of: name)
        case .log(let note): note.log(to: self.logger)
        }
    }

    private func receive(_ report: LoadReport, from member: MemberIdentity) {
        if self.memberLoads[member.name]?.identity == member { self.memberLoads[member.name]?.receive(report) }
        self.hooks.onLoad(member, report, self.now)
    }

    /// Discards events queued before the gossip state machine was restarted.
    func dropPendingEvents() {
        self.pendingEvents = []
        self.wakeAt = nil
    }

    // MARK: Timer

    private func wake(at time: Duration) {
        self.wakeAt = time
        self.setTimer()
    }

    /// Schedules the timer for ``wakeAt``.
    ///
    /// A timer that is due earlier is kept, and rescheduled when it fires.
    private func setTimer() {
        guard let wakeAt = self.wakeAt, self.lifecycle != .closed else { return }
        if let timer = self.timer {
            if timer.at <= wakeAt { return }
            timer.task.cancel()
        }
        let deadline = NIODeadline.uptimeNanoseconds(0) + TimeAmount(wakeAt)
        let task = self.eventLoop.scheduleTask(deadline: deadline) { self.timerFired() }
        self.timer = (wakeAt, task)
    }

    private func timerFired() {
        self.timer = nil
        guard let wakeAt = self.wakeAt else { return }
        if self.now >= wakeAt {
            self.wakeAt = nil
            self.dispatch(.timer)
        }
        self.setTimer()
    }

    func stopTimer() {
        self.wakeAt = nil
        self.timer?.task.cancel()
        self.timer = nil
    }
}
