import Base

@testable import Gossip

/// Generates random scenarios with backend, network and health check faults.
struct HealthScenarioGenerator {
    private var random: SeededRandomGenerator
    private var scenario: ClusterScenario
    private var health = HealthSettings()
    private var up: Set<Int> = []
    /// Hosts that have not started a process yet.
    private var fresh: [Int] = []
    private var faults = 0

    /// The scenario of a seed.
    static func scenario(seed: UInt64) -> ClusterScenario {
        var generator = HealthScenarioGenerator(seed: seed)
        generator.fill()
        return generator.scenario
    }

    private init(seed: UInt64) {
        random = SeededRandomGenerator(seed: seed &* 0x9E37_79B9 &+ 41)
        scenario = ClusterScenario(name: "health", seed: seed, hostCount: 3)
    }

    private mutating func fill() {
        let old = pick([(1, 10), (2, 20), (3, 35), (4, 15), (5, 15), (7, 5)])
        let new = pick([(0, 30), (1, 25), (2, 20), (3, 25)])
        scenario.hostCount = old + new
        scenario.seeds = [0]
        scenario.interval = 500_000
        scenario.quality.loss = pick([(0, 60), (0.02, 40)])
        health.pools = pick([([1], 25), ([2], 25), ([3], 10), ([1, 2], 15), ([1, 1, 1], 10), ([2, 1, 3, 1], 15)])
        health.interval = pick([(.seconds(1), 60), (.seconds(2), 20), (.milliseconds(500), 20)])
        health.timeout = pick([(.milliseconds(200), 50), (.milliseconds(500), 50)])
        health.unhealthyThreshold = pick([(1, 15), (2, 40), (3, 45)])
        health.healthyThreshold = pick([(1, 75), (2, 25)])
        // A machine is cloned with its name.
        if new > 0, random.nextIntBelow(6) == 0 { scenario.duplicateNames = [old: random.nextIntBelow(old)] }
        scenario.health = health
        for host in 0..<old { add(.startLate(host, .milliseconds(random.nextIntBelow(400)))) }
        up = Set(0..<old)
        fresh = Array(old..<scenario.hostCount)
        pass(3...6)
        for _ in 0..<(2 + random.nextIntBelow(5)) { disturb() }
        add(.backends(.endAll), .heal)
        pass(15...16)
        add(.check("all is calm") { $0.isStable })
    }

    private enum Disturbance {
        case brokenCheck, firewall, death, outage, lostChecks, overload, newcomers, restart, leave, partition, stop,
            heal
    }

    private mutating func disturb() {
        let kind: Disturbance = pick([
            (.brokenCheck, 20), (.firewall, 16), (.death, 20), (.outage, 4), (.lostChecks, 4), (.overload, 5),
            (.newcomers, 16), (.restart, 8), (.leave, 3), (.partition, 6), (.stop, 3), (.heal, 8),
        ])
        switch kind {
        case .brokenCheck: breakCheck()
        case .firewall:
            begin(.init(hosts: some(of: up.sorted()), backendIDs: someBackendIDs, response: badResponse), "a wall")
        case .death: begin(.init(backendIDs: someBackendIDs, response: badResponse), "dead")
        case .outage: begin(.init(response: badResponse), "everything dead")
        case .lostChecks:
            begin(
                .init(response: badResponse, isForRequests: false, share: 0.02 + 0.2 * random.nextFraction()),
                "lost checks"
            )
        case .overload:
            let hosts = some(of: up.sorted(), most: 1)
            begin(.init(hosts: hosts, response: .none, isForRequests: false, share: 0.7), "a host without time")
        case .newcomers:
            if random.nextIntBelow(3) > 0 {
                begin(.init(hosts: Set(fresh), response: badResponse), "no way for new hosts")
            }
            for host in fresh {
                up.insert(host)
                add(.startLate(host, .milliseconds(random.nextIntBelow(600))))
            }
            fresh = []
        case .restart:
            let host = some(of: up.sorted(), most: 1).first ?? 0
            add(.crash(host))
            pass(0...4)
            add(.restart(host, keepsOverrides: true))
        case .leave:
            guard up.count > 1, let host = some(of: up.sorted(), most: 1).first else { return }
            up.remove(host)
            add(random.nextIntBelow(2) == 0 ? .leave(host) : .crash(host))
        case .partition:
            let side = some(of: up.sorted())
            add(.cut(NetworkPartition(from: side, to: Set(0..<scenario.hostCount).subtracting(side))))
        case .stop:
            add(.stop(some(of: up.sorted(), most: 1).first ?? 0, .milliseconds(200 + random.nextIntBelow(4_000))))
        case .heal: add(.heal)
        }
        pass(0...14)
    }

    /// Breaks health checks on some nodes, as a wrong port, path or host or a DNS outage would.
    private mutating func breakCheck() {
        let backendIDs = random.nextIntBelow(2) == 0 ? nil : someBackendIDs
        let hosts = some(of: up.sorted())
        begin(.init(hosts: hosts, backendIDs: backendIDs, response: badResponse, isForRequests: false), "wrong checks")
    }

    private mutating func begin(_ fault: BackendGroundTruth.Fault, _ name: String) {
        faults += 1
        var fault = fault
        fault.number = faults
        add(.backends(.begin(fault, name)))
        guard random.nextIntBelow(2) == 0 else { return }
        pass(1...14)
        add(.backends(.end(faults)))
    }

    // MARK: Choices

    private var badResponse: BackendGroundTruth.Response {
        mutating get { random.nextIntBelow(3) == 0 ? .none : .bad }
    }

    private var someBackendIDs: Set<BackendGroundTruth.BackendID> {
        mutating get { Set(some(of: Array(BackendGroundTruth(pools: health.pools).backendIDs.indices)).map(backendID)) }
    }

    private func backendID(_ index: Int) -> BackendGroundTruth.BackendID {
        BackendGroundTruth(pools: health.pools).backendIDs[index]
    }

    private mutating func some(of all: [Int], most: Int = .max) -> Set<Int> {
        Set(all.shuffled(using: &random).prefix(min(most, 1 + random.nextIntBelow(all.count))))
    }

    private mutating func add(_ steps: ScenarioStep...) { scenario.steps += steps }

    private mutating func pass(_ seconds: ClosedRange<Int>) {
        add(.pass(.milliseconds(seconds.lowerBound * 1_000 + random.nextIntBelow((seconds.count - 1) * 1_000 + 1))))
    }

    private mutating func pick<Choice>(_ choices: [(Choice, Int)]) -> Choice {
        var draw = random.nextIntBelow(choices.reduce(0) { $0 + $1.1 })
        for (choice, weight) in choices {
            draw -= weight
            if draw < 0 { return choice }
        }
        return choices[0].0
    }
}
