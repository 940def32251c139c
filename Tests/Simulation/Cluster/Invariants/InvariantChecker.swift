@testable import Gossip

/// Checks the gossip machines against the simulation's ground truth.
///
/// The first violation ends the run.
final class InvariantChecker {
    /// The longest pause, in microseconds, that must not get a process declared dead.
    ///
    /// Three failed probe stages take at least 0.4 s, and a suspect then has 1.5 s to refute.
    static let maxStop: Int64 = 1_900_000

    /// A process and how it ended.
    struct ProcessRecord {
        let process: SimulatedProcess
        var endedAt: Int64?
        /// Whether the process announced its departure.
        var hasLeft = false
    }

    /// Tracks the members that an update has not reached yet.
    struct Propagation {
        let begunAt: Int64
        let source: MemberIdentity
        var waiting: Set<MemberIdentity>
    }

    let settings: GossipSettings
    var now: Int64 = 0
    private(set) var violation: String?
    /// Whether packets can be forged, in which case only resource limits are checked.
    var isHostile = false
    /// Why live members may be declared dead until the next convergence.
    ///
    /// If nil, that is a violation.
    private(set) var disturbance: String?

    var lives: [MemberIdentity: ProcessRecord] = [:]
    private var stopsUntil: [Int64] = []

    // State of the step being checked.
    var receivedFrom: MemberIdentity?
    var junk: Datagram?
    var reporters: [MemberIdentity] = []
    var bytesFromAttacker = 0
    var bytesToAttacker = 0

    // Updates that are propagating.
    var crashes: [MemberIdentity: Propagation] = [:]
    var overrides: [BackendOverride: Propagation] = [:]
    /// The overrides at the last convergence, none of which may be lost.
    var established: [BackendOverride.Subject: BackendOverride] = [:]
    var measures = Measurements()

    /// Measurements taken while there was no disturbance.
    struct Measurements {
        var crashes: [Int64] = []
        var overridesAtEach: [Int64] = []
        var overridesAtAll: [Int64] = []
        var limits = SimulationStatistics.PeakUsage()
        var falseSuspicions = 0
    }

    init(settings: GossipSettings) {
        self.settings = settings
    }

    /// Reports a failure.
    func fail(_ text: @autoclosure () -> String) {
        if violation == nil { violation = text() }
    }

    /// Records an event after which live members may be declared dead.
    func disturb(_ reason: String) {
        disturbance = disturbance ?? reason
        crashes = [:]
        overrides = [:]
    }

    /// Records a host pause.
    ///
    /// A single short pause must not get any member declared dead.
    func stop(for duration: Duration, of simulation: ClusterSimulation) {
        stopsUntil.removeAll { $0 < now }
        let length = duration.wholeMicroseconds
        if length > Self.maxStop || !stopsUntil.isEmpty { disturb("a stop of \(duration)") }
        stopsUntil.append(now + length + 1_000_000)
        // A stopped host receives nothing.
        overrides = [:]
        crashes = [:]
    }

    /// Records that the cluster has converged.
    func settled(_ simulation: ClusterSimulation) {
        disturbance = nil
        for process in simulation.members {
            for backendOverride in process.machine.overrides.all {
                established[backendOverride.subject] = backendOverride
            }
            break
        }
    }

    // MARK: Process lifecycle

    func begin(_ process: SimulatedProcess) {
        if lives[process.identity] != nil { fail("\(process.identity) begins twice") }
        lives[process.identity] = ProcessRecord(process: process)
    }

    func leave(_ process: SimulatedProcess, of simulation: ClusterSimulation) {
        lives[process.identity]?.hasLeft = true
        forget(process.identity)
    }

    func end(lifeOf process: SimulatedProcess, of simulation: ClusterSimulation) {
        lives[process.identity]?.endedAt = now
        forget(process.identity)
        guard lives[process.identity]?.hasLeft == false, disturbance == nil, !isHostile,
            !simulation.members.contains(where: \.isDegraded)
        else { return }
        let waiting = simulation.members.filter { member in
            member.view?.liveMembers.contains { $0.identity == process.identity } ?? false
        }
        guard !waiting.isEmpty else { return }
        let identities = Set(waiting.map(\.identity))
        crashes[process.identity] = Propagation(begunAt: now, source: process.identity, waiting: identities)
    }

    /// Stops tracking propagation to and from a process.
    private func forget(_ identity: MemberIdentity) {
        overrides = overrides.filter { $0.value.source != identity }
        for backendOverride in Array(overrides.keys) { hear(backendOverride, by: identity, isMeasured: false) }
        for crash in Array(crashes.keys) { hear(crashOf: crash, by: identity) }
    }

    // MARK: Steps

    /// A step of a process begins.
    func begin(_ process: SimulatedProcess, receivedFrom sender: MemberIdentity?, junk: Datagram?) {
        receivedFrom = sender
        self.junk = junk
        if let junk, junk.source == SimulatedAttacker.address { bytesFromAttacker += junk.bytes.count }
    }

    /// A step of a process has ended, and its effects are done.
    func end(_ process: SimulatedProcess) {
        if !overrides.isEmpty { hearOverrides(process) }
        guard !reporters.isEmpty else { return }
        for member in reporters where process.loads[member] != nil || process.healthReports[member] != nil {
            if !process.isLive(member) { fail("\(process.identity) has reports from departed \(member)") }
        }
        reporters.removeAll(keepingCapacity: true)
    }

    /// A packet is sent.
    func send(_ payload: [UInt8], sealed: Int, to address: PeerAddress, by process: SimulatedProcess) {
        if payload.count > settings.maxUDPPayloadBytes || sealed > GossipPacketEncryptor.maxPacketSize {
            fail("\(process.identity) sends \(payload.count) bytes, \(sealed) with the seal")
        }
        guard address == SimulatedAttacker.address else { return }
        bytesToAttacker += payload.count
        if bytesToAttacker > bytesFromAttacker {
            fail("\(bytesToAttacker) bytes to an attacker who sent \(bytesFromAttacker)")
        }
    }

    /// Adds the measurements to the run's statistics.
    func finish(_ statistics: inout SimulationStatistics) {
        statistics.crashes += measures.crashes
        statistics.overridesAtEach += measures.overridesAtEach
        statistics.overridesAtAll += measures.overridesAtAll
        statistics.limits.merge(measures.limits)
        statistics.falseSuspicions += measures.falseSuspicions
    }
}

extension SimulatedProcess {
    /// Whether this process's machine considers a member live.
    func isLive(_ member: MemberIdentity) -> Bool {
        guard let slot = machine.memberTable.slot(ofMemberNamed: member.name) else { return false }
        return machine.memberTable.entries[slot].isLive && machine.memberTable.entries[slot].identity == member
    }
}

extension SimulatedProcess {
    /// Whether local health is degraded, which delays suspicion of others.
    var isDegraded: Bool { machine.localHealth.multiplier > 2 }
}

extension ClusterSimulation {
    /// The processes that take part as members.
    var members: [SimulatedProcess] { hosts.compactMap(\.process).filter(\.isMember) }
}
