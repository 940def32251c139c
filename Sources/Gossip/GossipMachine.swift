import Base

/// The gossip of one node without I/O: events in, effects out.
///
/// It has no clock, random source or socket: the runner passes the time in, seeds its generator, and carries out the effects that
/// it returns. So a whole cluster can be simulated from one seed.
///
/// Membership uses SWIM (Das and others, 2002) with Lifeguard (Dadgar and others, 2018): probing, suspicion, news that is
/// piggybacked on packets, and digests and state transfers that repair differences. Load reports carry absolute numbers and go
/// straight to every member.
package struct GossipMachine: Sendable {
    enum Life: Sendable {
        /// Nothing yet. Can become running.
        case idle
        /// It takes part. Can become left.
        case running
        /// It has announced that it leaves, and repeats that to members that still send to it. Final.
        case left
    }

    let own: MemberIdentity
    let ownHash: UInt64
    let settings: GossipSettings
    var random: SeededGenerator
    /// The monotonic time.
    var time = Duration.zero
    /// The wall clock, in milliseconds since 1970.
    var wall: UInt64 = 0
    var life = Life.idle
    var startedAt = Duration.zero
    /// Whether the cluster's state was fetched, or there is no other node to fetch it from.
    var isJoined = false
    /// Whether the runner was told that nobody else was found.
    var isAlone = false
    /// Whether the operator was told that the others do not reach this node.
    var isUnreachedTold = false
    /// Set while a node that started later has this node's name: this one is then no member, and only observes.
    var taken: Taking?

    var table: MemberTable
    var localHealth: LocalHealth
    var roundTrips: RoundTrips
    var order = ProbeOrder()
    var probes: [Probe] = []
    var relayedProbes: [RelayedProbe] = []
    var suspicions: [Suspicion] = []
    var verifications = Verifications()
    var lastSequence: UInt64

    var news = NewsQueue()
    /// Messages that were just broadcast, to be repeated with the next load report.
    var echoes: [Echo] = []
    var ownLoad = OwnLoad()
    /// The ``MemberTable/livingVersion`` for which the complete load and opinions were last sent.
    var greetedVersion: UInt64 = 0
    var relayPlan = RelayPlan()
    var relayBatch = RelayBatch()
    var clock = HybridClock()
    var decisions: DecisionStore
    var seeds: SeedList
    /// The last ping to a seed, to find out which of them is the node itself.
    var seedPing: (sequence: UInt64, address: PeerAddress)?
    var exchanges = Exchanges()
    var digestWatch = DigestWatch()
    /// The checks of which members reach which.
    var paths = MemberPaths()
    /// The search for names that this node's name servers do not resolve.
    var names = NameSearch()
    /// The hash of this node's certificates; nil when it shares none.
    var certificateDigest: UInt64?
    /// The changes made by the merge in progress; nil when there is none.
    var merged: MergedChanges?
    var links = Links()

    var agenda = Agenda()
    var notes = NoteLimits()
    var broadcasts = EventAllowance(burst: 32, perSecond: 20)
    var introductions = EventAllowance(burst: 16, perSecond: 20)
    var sendFailures = EventAllowance(burst: 2, perSecond: 2)

    var effects: [GossipEffect] = []
    var isViewStale = true
    var inForce: [Decision] = []

    /// A machine that has not begun; ``GossipEvent/start(seeds:)`` comes first.
    ///
    /// - Parameters:
    ///   - own: This node.
    ///   - address: Where others reach it.
    ///   - facts: The facts that it announces about itself.
    ///   - settings: Times and limits.
    ///   - seed: The seed of all random choices.
    package init(
        own: MemberIdentity,
        address: PeerAddress,
        facts: NodeFacts,
        settings: GossipSettings = GossipSettings(),
        seed: UInt64
    ) {
        self.own = own
        self.settings = settings
        ownHash = Mixing.hash(own.name)
        random = SeededGenerator(seed: seed)
        lastSequence = random.next() &>> 24
        let record = MemberRecord(identity: own, incarnation: 0, state: .alive, address: address, facts: facts)
        table = MemberTable(own: record, versions: settings.versions)
        localHealth = LocalHealth(max: settings.localHealthMax)
        roundTrips = RoundTrips(range: settings.probeTimeout)
        decisions = DecisionStore(max: settings.overridesMax, memory: settings.tombstoneMemory.wholeMilliseconds)
        seeds = SeedList(own: address)
    }

    /// Takes in one event.
    ///
    /// - Parameters:
    ///   - now: When it happens; monotonic times never go back.
    ///   - event: What happens.
    /// - Returns: What to do, in this order.
    package mutating func step(now: GossipMoment, event: GossipEvent) -> [GossipEffect] {
        advance(to: now)
        handle(event)
        return finish()
    }

    /// Answers a request that came over TCP: a stream probe, or another member's whole state, which is merged.
    ///
    /// - Parameters:
    ///   - now: When it came.
    ///   - request: The payload of the frame, authentic unless the cluster is insecure.
    ///   - sender: Who sent it.
    ///   - list: Returns what this node's name servers resolve a name to.
    ///   - certificates: Answers a question about this node's certificates.
    /// - Returns: The payload of the answer, nil when the request is invalid and the connection should be closed; and the effects
    ///   to carry out.
    package mutating func answer(
        now: GossipMoment,
        request: [UInt8],
        sender: MemberIdentity,
        list: (NameList.Question) -> NameList? = { _ in nil },
        certificates: ([UInt8]) -> [UInt8]? = { _ in nil }
    ) -> (answer: [UInt8]?, effects: [GossipEffect]) {
        advance(to: now)
        let answer = answerTransfer(request, from: sender, list: list, certificates: certificates)
        return (answer, finish())
    }

    private mutating func handle(_ event: GossipEvent) {
        switch event {
        case .start(let seeds): start(seeds: seeds)
        case .seeds(let addresses): replaceSeeds(addresses)
        case .timer: break
        case .packet(let payload, let sender, let source): receive(payload, from: sender, source: source)
        case .sendFailed(let address): sendFailed(to: address)
        case .exchangeEnded(let id, let answer, let sender): endExchange(id, answer: answer, sender: sender)
        case .facts(let facts): setOwn(facts)
        case .addresses(let addresses): setOwn(addresses)
        case .load(let report): setOwn(report)
        case .opinions(let opinions): setOwn(opinions)
        case .decide(let subject, let value, let expiry): decide(subject, value: value, expiry: expiry)
        case .restored(let decisions): restore(decisions)
        case .forget(let name): forget(named: name)
        case .surveyPaths: surveyPaths()
        case .findName(let question): find(question)
        case .certificates(let digest): announceCertificates(digest)
        case .askForCertificates(let name, let question): askForCertificates(of: name, question)
        case .leave: leave()
        }
    }
}
