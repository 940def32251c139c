import Base

/// One node's gossip state machine, which turns events into effects and performs no I/O.
///
/// The runner supplies the time and the random seed and executes the effects, so a whole cluster can be simulated from
/// one seed.
///
/// Membership uses SWIM (Das et al., 2002) with Lifeguard (Dadgar et al., 2018): probing, suspicion, piggybacked
/// updates, and digests and state transfers for anti-entropy. Load reports carry absolute values and go directly to
/// every member.
package struct GossipStateMachine: Sendable {
    enum Lifecycle: Sendable {
        /// Not started yet.
        case idle
        /// Participating in the cluster.
        case running
        /// The node has announced its departure and repeats it to members that still contact it.
        ///
        /// This state is final.
        case left
    }

    let localIdentity: MemberIdentity
    let localNameHash: UInt64
    let settings: GossipSettings
    var random: SeededRandomGenerator
    /// The monotonic time of the event that is being processed.
    var time = Duration.zero
    /// The wall clock, in milliseconds since 1970.
    var wallMilliseconds: UInt64 = 0
    var lifecycle = Lifecycle.idle
    var startedAt = Duration.zero
    /// Whether the cluster's state was fetched, or there is no other node to fetch it from.
    var isJoined = false
    /// Whether ``GossipEffect/noPeersFound`` has been emitted.
    var didReportNoPeers = false
    /// Whether the warning that peers cannot reach this node has been logged.
    var didLogSelfUnreachable = false
    /// Set while a newer node has this node's name.
    ///
    /// This node then only observes the cluster.
    var nameConflict: NodeNameConflictState?

    var memberTable: MemberTable
    var localHealth: LocalHealthMultiplier
    var rttEstimator: RTTEstimator
    var probeOrder = ProbeOrder()
    var probes: [LivenessProbe] = []
    var relayedProbes: [RelayedProbe] = []
    var suspicions: [Suspicion] = []
    var deadMemberRechecks = DeadMemberRechecks()
    var lastPingSequence: UInt64

    var updateQueue = GossipUpdateQueue()
    /// Messages that were just broadcast, to be repeated with the next load report.
    var rebroadcasts: [[UInt8]] = []
    var loadMessageBuilder = LoadReportMessageBuilder()
    /// The version of the live member list when all load and health reports were last sent.
    ///
    /// When the list changes, all reports are sent again so that new members get them.
    var memberListVersionAtLastFullLoadReport: UInt64 = 0
    var relayPlan = LoadReportRelayPlan()
    var relayBatch = LoadReportRelayBatch()
    var overrideClock = HybridClock()
    var overrides: BackendOverrideStore
    var seeds: SeedList
    /// The last ping sent to a seed address, used to detect a seed that is this node itself.
    var lastSeedPing: (sequence: UInt64, address: PeerAddress)?
    var pendingTCPRequests = PendingTCPRequests()
    var antiEntropy = AntiEntropyScheduler()
    /// The connectivity checks between members.
    var connectivity = ConnectivityCheckState()
    /// DNS lookups delegated to peers after failing locally.
    var peerResolver = PeerAssistedNameResolver()
    /// The hash of this node's certificates; nil when it shares none.
    var certificateDigest: UInt64?
    /// The changes made so far while merging a peer's full state, or nil outside a merge.
    var changesInCurrentStateMerge: StateMergeChanges?
    var linkMonitor = MemberLinkMonitor()

    var timers = GossipTimers()
    var logLimiter = GossipLogLimiter()
    var broadcastLimiter = EventRateLimiter(burst: 32, perSecond: 20)
    var memberRecordExchangeLimiter = EventRateLimiter(burst: 16, perSecond: 20)
    var sendFailurePenaltyLimiter = EventRateLimiter(burst: 2, perSecond: 2)
    /// A ping to a host that is off waits 3 s for ARP in the socket's send buffer, which holds about 90 packets.
    var seedPingLimiter: EventRateLimiter = EventRateLimiter(burst: 24, perSecond: 12)

    var pendingEffects: [GossipEffect] = []
    var isClusterViewStale = true
    var activeOverrides: [BackendOverride] = []

    /// Creates an idle machine whose random choices derive from `seed`.
    ///
    /// The first event must be ``GossipEvent/start(seeds:)``.
    package init(
        localIdentity: MemberIdentity,
        address: PeerAddress,
        metadata: MemberMetadata,
        settings: GossipSettings = GossipSettings(),
        seed: UInt64
    ) {
        self.localIdentity = localIdentity
        self.settings = settings
        localNameHash = HashMixer.hash(localIdentity.name)
        random = SeededRandomGenerator(seed: seed)
        lastPingSequence = random.next() &>> 24
        let record = MemberRecord(
            identity: localIdentity,
            incarnation: 0,
            state: .alive,
            address: address,
            metadata: metadata
        )
        memberTable = MemberTable(local: record, ipVersions: settings.ipVersions)
        localHealth = LocalHealthMultiplier(maxMultiplier: settings.maxLocalHealthMultiplier)
        rttEstimator = RTTEstimator(timeoutRange: settings.probeTimeout)
        overrides = BackendOverrideStore(
            maxOverridesPerKind: settings.maxOverrides,
            retentionMilliseconds: settings.overrideTombstoneRetention.wholeMilliseconds
        )
        seeds = SeedList(localAddress: address)
    }

    /// Processes one event and returns the effects to execute, in order.
    ///
    /// The monotonic time must not decrease.
    package mutating func step(now: GossipTime, event: GossipEvent) -> [GossipEffect] {
        advanceClock(to: now)
        handle(event)
        return finishEventAndTakeEffects()
    }

    /// Responds to a TCP request, such as a ping or another member's full state, which is merged.
    ///
    /// - Parameters:
    ///   - now: The arrival time.
    ///   - request: The frame's payload, authenticated unless the cluster is insecure.
    ///   - sender: The requesting member.
    ///   - lookUp: Returns this node's DNS result for a name.
    ///   - certificates: Responds to a request for this node's certificates.
    /// - Returns: The response payload and the effects to execute. A nil response means that the request is invalid and
    ///   the connection should be closed.
    package mutating func respond(
        now: GossipTime,
        request: [UInt8],
        sender: MemberIdentity,
        lookUp: (PeerServiceDiscoveryResult.Query) -> PeerServiceDiscoveryResult? = { _ in nil },
        certificates: ([UInt8]) -> [UInt8]? = { _ in nil }
    ) -> (response: [UInt8]?, effects: [GossipEffect]) {
        advanceClock(to: now)
        let response = respondToTCPRequest(request, from: sender, lookUp: lookUp, certificates: certificates)
        return (response, finishEventAndTakeEffects())
    }

    private mutating func handle(_ event: GossipEvent) {
        switch event {
        case .start(let seeds): start(seeds: seeds)
        case .seeds(let addresses): replaceSeeds(addresses)
        case .searchSeeds: searchSeeds()
        case .copyState(let name): copyState(fromMember: name)
        case .timer: break
        case .packet(let payload, let sender, let source): receive(payload, from: sender, source: source)
        case .sendFailed(let address): sendFailed(to: address)
        case .exchangeEnded(let id, let response, let sender): handleTCPResult(id, response: response, sender: sender)
        case .metadata(let metadata): setLocalMetadata(metadata)
        case .addresses(let addresses): setLocalAddresses(addresses)
        case .load(let report): setLocalLoad(report)
        case .healthReports(let healthReports): setLocalHealthReports(healthReports)
        case .setOverride(let subject, let value, let expiry, let targets):
            setBackendOverride(subject, value: value, expiry: expiry, targets: targets)
        case .setOverrideTargets(let overrides): setOverrideTargets(from: overrides)
        case .restoreOverrides(let overrides): restoreOverrides(overrides)
        case .forgetMember(let name): forgetMember(named: name)
        case .surveyConnectivity: surveyConnectivity()
        case .resolveName(let query): resolveNameThroughPeers(query)
        case .certificates(let digest): announceCertificates(digest)
        case .requestCertificates(let name, let request): requestCertificates(fromMember: name, request: request)
        case .leave: leave()
        }
    }
}
