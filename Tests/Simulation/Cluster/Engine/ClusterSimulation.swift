import Base

@testable import Gossip

/// A whole cluster on a virtual clock and network.
///
/// The gossip machines, the codec and the seals are the real ones; a seed decides everything else.
///
/// Times are whole microseconds since the beginning.
final class ClusterSimulation {
    static let wallStart: UInt64 = 1_700_000_000_000
    /// How long a process keeps responding after it leaves.
    static let lingering: Int64 = 500_000

    let scenario: ClusterScenario
    let checker: InvariantChecker
    var hosts: [SimulatedHost] = []
    var network = VirtualNetwork()
    var random: SeededRandomGenerator
    var queue = SimulationEventQueue()
    var now: Int64 = 0
    var statistics = SimulationStatistics()
    var trace: ClusterTrace?
    /// The simulated health-checked backends, if the scenario has any.
    var backends: SimulatedBackends?
    /// Whether loads change with each tick, as they do under traffic.
    var isLoadMoving = true
    /// Numbers of the keys of a sealed cluster, the one that seals first.
    var keyNumbers: [UInt8] = [1]
    var hostIndices: [PeerAddress: Int] = [:]
    var attack: SimulatedAttacker
    /// The last value used for an override or metadata change, which keeps each one unique.
    var lastValue: UInt32 = 0

    /// Creates a simulation.
    ///
    /// `isTraced` keeps a readable log of recent events.
    init(_ scenario: ClusterScenario, isTraced: Bool = false) {
        self.scenario = scenario
        random = SeededRandomGenerator(seed: scenario.seed)
        attack = SimulatedAttacker(seed: scenario.seed)
        checker = InvariantChecker(settings: scenario.settings)
        network.quality = scenario.quality
        backends = scenario.health.map { SimulatedBackends($0, hostCount: scenario.hostCount) }
        if isTraced { trace = ClusterTrace() }
        for index in 0..<scenario.hostCount {
            let host = SimulatedHost(index: index, name: scenario.name(ofHost: index))
            hosts.append(host)
            hostIndices[host.address] = index
        }
    }

    /// Runs the scenario to its end or to the first violation.
    func run() -> ClusterOutcome {
        for step in scenario.steps where checker.violation == nil {
            log { "-- \(step)" }
            perform(step)
        }
        if checker.violation == nil { checker.inspect(self) }
        checker.finish(&statistics)
        statistics.deadBackends = backends?.deaths ?? []
        statistics.virtualMicroseconds = now
        return ClusterOutcome(scenario: scenario, violation: checker.violation, statistics: statistics, trace: trace)
    }

    /// Advances the virtual clock by `duration` microseconds.
    func pass(_ duration: Int64) {
        let end = now + duration
        while checker.violation == nil, let next = queue.next, next <= end, let event = queue.take() {
            now = max(now, next)
            checker.now = now
            statistics.events += 1
            perform(event)
            if statistics.events & 255 == 0 { checker.inspect(self) }
        }
        now = end
        checker.now = now
    }

    /// Writes a line of the trace, when there is one.
    func log(_ line: () -> String) {
        trace?.add(line(), at: now)
    }

    // MARK: Events

    private func perform(_ event: SimulationEvent) {
        switch event {
        case .wake(let process, let number):
            guard number == process.wakeNumber, isAwake(process, event) else { return }
            step(process, .timer)
        case .tick(let process):
            guard isAwake(process, event), process.lifecycle == .running else { return }
            tick(process)
        case .backends(let process):
            guard isAwake(process, event) else { return }
            useBackends(process)
        case .datagram(let datagram, let host): receive(datagram, event, at: hosts[host])
        case .request(let request, let host): receive(request, event, at: hosts[host])
        case .response(let response):
            guard isAwake(response.requester, event), let mark = response.requester.requests[response.id] else {
                return
            }
            response.requester.requests[response.id] = nil
            takeResponse(response, mark: mark)
        case .requestFailed(let process, let id):
            guard isAwake(process, event), process.requests.removeValue(forKey: id) != nil else { return }
            step(process, .exchangeEnded(id: id, response: nil, sender: nil))
        case .sendFailed(let process, let address):
            guard isAwake(process, event) else { return }
            process.isSendFailureDue = false
            step(process, .sendFailed(to: address))
        case .resume(let index, let stop): resume(hosts[index], stop: stop)
        case .sendsAgain(let index): hosts[index].doSendsFail = false
        case .end(let process): end(process)
        }
    }

    /// Whether a process can process an event now; events for a stopped host wait.
    private func isAwake(_ process: SimulatedProcess, _ event: SimulationEvent) -> Bool {
        guard process.lifecycle != .ended else { return false }
        let host = hosts[process.host]
        guard host.stop == nil else {
            hold(event, at: host)
            return false
        }
        return true
    }

    private func hold(_ event: SimulationEvent, at host: SimulatedHost) {
        if host.backlog.count < SimulatedHost.maxBacklog { host.backlog.append(event) }
    }

    private func receive(_ datagram: Datagram, _ happening: SimulationEvent, at host: SimulatedHost) {
        guard let process = host.process else { return }
        guard host.stop == nil else { return hold(happening, at: host) }
        guard process.seals != nil else {
            guard datagram.bytes.count <= GossipPacketEncryptor.maxPacketSize else { return }
            let event = GossipEvent.packet(payload: datagram.bytes, sender: datagram.sender, source: datagram.source)
            return step(process, event, receivedFrom: datagram.sender, junk: datagram.isJunk ? datagram : nil)
        }
        guard let opening = process.seals?.opener.openPacket(datagram.bytes) else { return }
        switch opening {
        case .opened(let payload, _, let mark):
            let event = GossipEvent.packet(payload: payload, sender: mark.sender, source: datagram.source)
            step(process, event, receivedFrom: mark.sender, junk: datagram.isJunk ? datagram : nil)
        case .superseded(let sender, let newest):
            // As the runner of the cluster does.
            let isKnown =
                newest.name == process.identity.name
                || process.view?.members.contains { $0.identity == newest } ?? false
            let maxPayloadSize = datagram.bytes.count - 100
            guard isKnown, maxPayloadSize > 0 else { return }
            let payload = PaddingOnlyPayload.payload(
                size: min(maxPayloadSize, process.machine.settings.maxUDPPayloadBytes)
            )
            step(process, .packet(payload: payload, sender: sender, source: datagram.source))
        case .dropped: statistics.dropped += 1
        }
    }

    /// Delivers an event to a process's machine.
    ///
    /// `sender` is its direct sender, and `junk` the packet if an attacker sent it.
    func step(
        _ process: SimulatedProcess,
        _ event: GossipEvent,
        receivedFrom sender: MemberIdentity? = nil,
        junk: Datagram? = nil
    ) {
        checker.begin(process, receivedFrom: sender, junk: junk)
        statistics.steps += 1
        let effects = process.machine.step(now: moment(of: hosts[process.host]), event: event)
        perform(effects, of: process)
        restartIfEpochIsStale(process)
    }

    /// The time as a host sees it.
    func moment(of host: SimulatedHost) -> GossipTime {
        let wall = Int64(Self.wallStart) + now / 1_000 + host.clockOffset
        return GossipTime(monotonic: .microseconds(now), wallMilliseconds: UInt64(max(0, wall)))
    }

    // MARK: Ticks

    private func tick(_ process: SimulatedProcess) {
        process.ticks += 1
        if isLoadMoving { process.moveLoad(using: &random) }
        let isDue = process.areHealthReportsStale || process.ticks.isMultiple(of: scenario.ticksPerSecond)
        if isDue {
            process.areHealthReportsStale = false
            if let health = process.health { process.ownHealthReports = health.healthReports(now: .microseconds(now)) }
            step(process, .healthReports(process.ownHealthReports))
        }
        guard process.lifecycle == .running else { return }
        step(process, .load(process.report))
        if let interval = scenario.interval { queue.add(.tick(process), at: now + interval) }
    }
}
