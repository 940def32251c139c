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
        /// Everything is closed. Final.
        case closed
    }

    let settings: ClusterSettings
    let hooks: ClusterHooks
    let eventLoop: any EventLoop
    let logger: Logger
    let wallClock: @Sendable () -> UInt64
    let keeper: OverridePersister
    let seedLookup: SeedLookup

    var life = Lifecycle.idle
    /// The gossip machine; nil before the start.
    var machine: GossipMachine?
    var own: MemberIdentity
    var facts: MemberMetadata
    var sealer: PacketSealer
    var opener: PacketOpener
    var seeds: SeedTable
    var addresses: LocalGossipAddresses?
    var socket: GossipSocket?
    lazy var server = self.makeServer()
    lazy var client = GossipTCPClient(
        frameMax: PacketSealer.frameMax(transferMax: self.settings.gossip.transferMax),
        timeout: TimeAmount(self.settings.gossip.exchangeTimeout),
        eventLoop: self.eventLoop
    )

    /// The client for peer queries, which bypass the gossip machine.
    lazy var inquirer = self.makeInquirer()

    var view: ClusterView?
    /// The latest load and message time of each member in the last view, by name.
    var heard: [String: MemberLoad] = [:]
    var isJoined = false
    /// How often connections were closed without a response, by the members' addresses.
    var unanswered: [PeerAddress: Int] = [:]
    var contacts: SeedDiagnostics
    /// The seed problems that were last logged.
    var toldSeeds: [ClusterReport.Problem] = []
    /// The overrides to save, as the machine last reported them.
    var kept: [BackendOverride] = []
    var ownLoad = LoadReport()
    var traffic = TrafficCounters()
    var log: DeduplicatingLog
    /// Callers that wait for the results of a path survey.
    var surveys: [EventLoopPromise<ConnectivitySurveyResult?>] = []
    /// Callers waiting for a peer DNS lookup.
    var nameWaiters: [PeerLookupResult.Question: [EventLoopPromise<PeerLookupResult?>]] = [:]

    /// The hash of this node's certificates; nil as long as it shares none.
    var certificateDigest: UInt64?
    /// Requests for certificates in progress, by the names of the members asked.
    var certificateOffers: [String: PendingCertificateRequest] = [:]

    /// Events that came while another one was being processed.
    private var waiting: [GossipEvent] = []
    private var isStepping = false
    /// The identity with a later epoch that the cluster remembers for this node's name, until the machine is restarted.
    private var outlived: MemberIdentity?
    /// Another live node with this node's name, until the conflict is resolved.
    private var namesake: (identity: MemberIdentity, address: PeerAddress)?
    /// Whether the machine's seeds include members that the former machine knew.
    var hasFormerMembers = false
    var rebornAt: Duration?
    /// The earliest time for the next response to a packet with an outdated epoch.
    var nextFormerLife = Duration.zero

    /// The time for which the machine wants the next timer event.
    private var wakeAt: Duration?
    private var alarm: (at: Duration, task: Scheduled<Void>)?
    var opinionsAt: Duration?
    var areOpinionsStale = true
    var tasks: [RepeatedTask] = []
    var isLookingUp = false
    var nextLookup = Duration.zero
    var nextHostLook = Duration.zero

    init(
        settings: ClusterSettings,
        security: ClusterSecurity,
        hooks: ClusterHooks,
        eventLoop: any EventLoop,
        wallClock: @escaping @Sendable () -> UInt64,
        logger: Logger
    ) {
        var settings = settings
        settings.gossip.payloadMax = min(
            settings.gossip.payloadMax,
            PacketSealer.payloadMax(name: settings.nodeName)
        )
        self.settings = settings
        self.hooks = hooks
        self.eventLoop = eventLoop
        self.logger = logger
        self.wallClock = wallClock
        self.log = DeduplicatingLog(logger)
        self.keeper = OverridePersister(
            in: settings.stateDirectory,
            nodeName: settings.nodeName,
            heritage: settings.heritage,
            eventLoop: eventLoop
        )
        self.seedLookup = SeedLookup(eventLoop: eventLoop, settings: settings.lookup)
        let own = MemberIdentity(name: settings.nodeName, epoch: settings.epoch)
        self.own = own
        self.facts = settings.facts
        let transferMax = settings.gossip.transferMax
        self.sealer = PacketSealer(
            own: own,
            cluster: settings.clusterName,
            security: security,
            transferMax: transferMax
        )
        self.opener = PacketOpener(
            own: own,
            cluster: settings.clusterName,
            security: security,
            transferMax: transferMax
        )
        self.seeds = SeedTable(settings.seeds)
        self.contacts = SeedDiagnostics(patience: settings.lookup.patience)
    }

    /// The monotonic time.
    var now: Duration { .nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds)) }

    /// The present time, in the form that the machine needs.
    var moment: GossipTime { GossipTime(monotonic: self.now, wallMilliseconds: self.wallClock()) }

    // MARK: Steps

    /// Passes an event to the machine, and carries out the effects that it returns.
    func feed(_ event: GossipEvent) {
        self.eventLoop.assertInEventLoop()
        self.waiting.append(event)
        self.work()
    }

    /// Carries out effects, then processes the events that these have caused.
    func perform(_ effects: [GossipEffect]) {
        let wasStepping = self.isStepping
        self.isStepping = true
        self.performInOrder(effects)
        self.isStepping = wasStepping
        self.work()
    }

    private func work() {
        guard !self.isStepping else { return }
        self.isStepping = true
        while !self.waiting.isEmpty {
            let event = self.waiting.removeFirst()
            guard let effects = self.machine?.step(now: self.moment, event: event) else { continue }
            self.performInOrder(effects)
        }
        self.isStepping = false
        if let outlived {
            self.outlived = nil
            self.beginAnew(after: outlived)
        }
        if let namesake {
            self.namesake = nil
            self.settleName(with: namesake.identity, at: namesake.address)
        }
    }

    /// Executes effects in order, but defers `joined` to the end so that the node already knows the members.
    private func performInOrder(_ effects: [GossipEffect]) {
        var isJoined = false
        for effect in effects {
            if case .joined = effect { isJoined = true } else { self.perform(effect) }
        }
        if isJoined { self.joined() }
    }

    private func perform(_ effect: GossipEffect) {
        switch effect {
        case .send(let payload, let address): self.send(payload, to: address)
        case .exchange(let id, let address, let request): self.exchange(id, with: address, request)
        case .wake(let time): self.wake(at: time)
        case .publish(let view): self.publish(view)
        case .load(let member, let report): self.receive(report, from: member)
        case .opinions(let member, let opinions): self.hooks.onOpinions(member, opinions)
        case .gone(let member): self.forget(member)
        case .keep(let decisions):
            self.kept = decisions
            self.keeper.keep(decisions) { self.log.sayNotKept($0, now: self.now) }
        case .joined: self.joined()
        case .alone: self.foundNobody()
        case .nameTaken(let holder, let address): self.namesake = (holder, address)
        case .outlived(let holder): self.outlived = holder
        case .surveyed(let findings): self.surveyed(findings)
        case .found(let question, let list): self.found(list, for: question)
        case .certificateDigest(let digest, let member): self.hooks.onCertificateDigest(member.name, digest)
        case .certificates(let answer, let name): self.gotCertificates(answer, of: name)
        case .note(let note): note.log(to: self.logger)
        }
    }

    private func receive(_ report: LoadReport, from member: MemberIdentity) {
        if self.heard[member.name]?.identity == member { self.heard[member.name]?.receive(report) }
        self.hooks.onLoad(member, report, self.now)
    }

    /// Drops events that were meant for a former machine.
    func dropWaiting() {
        self.waiting = []
        self.wakeAt = nil
    }

    // MARK: Timer

    private func wake(at time: Duration) {
        self.wakeAt = time
        self.setAlarm()
    }

    /// Schedules the timer for the wanted time; an earlier one is left alone, and scheduled again when it fires.
    private func setAlarm() {
        guard let wakeAt = self.wakeAt, self.life != .closed else { return }
        if let alarm = self.alarm {
            if alarm.at <= wakeAt { return }
            alarm.task.cancel()
        }
        let deadline = NIODeadline.uptimeNanoseconds(0) + TimeAmount(wakeAt)
        let task = self.eventLoop.scheduleTask(deadline: deadline) { self.ring() }
        self.alarm = (wakeAt, task)
    }

    private func ring() {
        self.alarm = nil
        guard let wakeAt = self.wakeAt else { return }
        if self.now >= wakeAt {
            self.wakeAt = nil
            self.feed(.timer)
        }
        self.setAlarm()
    }

    func stopAlarm() {
        self.wakeAt = nil
        self.alarm?.task.cancel()
        self.alarm = nil
    }
}
