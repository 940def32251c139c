import Balancing
import Base
import Glibc
import Gossip
import Health

@testable import ApusConfiguration
@testable import Backends
@testable import ConfigurationReader

/// Sends a scenario's requests through ``DegradedNode``s to simulated backends.
///
/// The production code picks the backends, classifies the outcomes and supervises the pool.
final class DegradedSimulation {
    final class Request {
        var (start, work, patience, backend, attempts) = (0.0, 0.0, 0.0, 0, 0)
        /// Decides the node, hash key and errors, so that they do not depend on other requests.
        var luck = FastRandomGenerator(seed: 0)
        var (latency, succeeded) = (Double?.none, false)
        var (session, isCrawler) = (Int?.none, false)
    }

    /// A client's try to get a response.
    final class Attempt {
        let (request, node, start): (Request, DegradedNode, Double)
        var (backend, sentAt, tried) = (Int?.none, 0.0, TriedBackendIndices())
        var (hasHead, isOver, hasCookie) = (false, false, false)

        init(_ request: Request, node: DegradedNode, start: Double) {
            (self.request, self.node, self.start) = (request, node, start)
        }
    }

    /// The requests that arrived during the fault and its aftermath.
    private(set) var requests: [Request] = []
    /// The seconds from the end of the fault until the first backend had its full weight on all nodes.
    private(set) var recoveryTime = 0.0
    private var hasRecovered = false
    private let scenario: DegradedScenario
    private let nodes: [DegradedNode]
    private var (traffic, random): (FastRandomGenerator, FastRandomGenerator)
    private let clock = SimulatedClock()
    private var busy: [Int]
    /// The requests and health checks that wait at each backend.
    private var queues: [ArraySlice<() -> Void>]
    /// The backend that each sticky session's cookie names.
    private var cookies: [Int: Int] = [:]

    init(_ scenario: DegradedScenario, seed: UInt64) throws {
        self.scenario = scenario
        (traffic, random) = (FastRandomGenerator(seed: seed), FastRandomGenerator(seed: ~seed))
        let pool = try Configuration.load(yaml: scenario.yaml, file: "test.yaml", checkRegex: { _ in nil }).pools[0]
        nodes = (0..<scenario.nodes).map {
            DegradedNode($0, pool: pool, isClustered: scenario.nodes > 1, weighsFailures: scenario.weighsFailures)
        }
        busy = Array(repeating: 0, count: scenario.backends)
        queues = busy.map { _ in [] }
        for node in nodes {
            node.join(nodes.map(\.member))
            node.transport.sendPacket = { message, _ in self.gossip(from: node) { $0.receive(message) } }
            for index in busy.indices {
                node.supervisor.record(roundTrip: Int(scenario.roundTrip(to: index) * 1e6), ofBackend: index)
                if scenario.hasChecks {
                    DegradedChecker(of: index, in: node.supervisor, clock: clock, seed: random.next()) {
                        self.check(index, from: node, reply: $0)
                    } report: {
                        self.reportHealth(of: index, from: node)
                    }
                }
            }
            clock.after(random.unit() / 10) { self.tick(node) }
        }
        arrive()
        clock.run(for: scenario.measuredPeriod.upperBound)
        while requests.contains(where: { $0.latency == nil }) { clock.run(for: 1) }
        clock.stop()
        queues = []
        for node in nodes { node.stop() }
    }

    var failedShare: Double { share { !$0.succeeded } }
    var meanLatency: Double {
        let latencies = requests.filter(\.succeeded).compactMap(\.latency)
        return latencies.reduce(0, +) / Double(max(1, latencies.count))
    }

    func share(ofZone zone: Int) -> Double { share { scenario.zone(of: $0.backend) == zone } }
    func share(from start: Double = 0, where matches: (Request) -> Bool) -> Double {
        let counted = requests.filter { $0.start >= start }
        return Double(counted.count(where: matches)) / Double(counted.count)
    }

    // MARK: Nodes

    private func gossip(from node: DegradedNode, _ deliver: @escaping (DegradedNode) -> Void) {
        for peer in nodes where peer !== node && random.unit() >= scenario.gossipLoss {
            clock.after(scenario.gossipDelay) { deliver(peer) }
        }
    }

    private func tick(_ node: DegradedNode) {
        node.tick(at: clock.now)
        if node.supervisor.backendList.usesClusterWideLoad {
            let report = node.supervisor.makeLoadReport(at: .seconds(clock.now))
            let isSaturated = node.supervisor.saturation(at: .seconds(clock.now)) == true
            gossip(from: node) {
                $0.supervisor.setSaturated(isSaturated, member: node.member.identity.name)
                $0.supervisor.receive(report, from: node.member.identity.name, at: .seconds(self.clock.now))
                self.dispatchQueue(of: $0)
            }
        }
        if scenario.hasChecks { failOver(on: node) }
        dispatchQueue(of: node)
        if clock.now > scenario.faultPeriod.upperBound, !hasRecovered {
            recoveryTime = clock.now - scenario.faultPeriod.upperBound
            hasRecovered = nodes.map(\.supervisor.backends[0]).allSatisfy {
                $0.rating.failureFactor == 1 && $0.isUsable
            }
        }
        clock.after(PoolWeigher.updateInterval / .seconds(1)) { self.tick(node) }
    }

    private func reportHealth(of index: Int, from node: DegradedNode) {
        if let report = node.supervisor.backends[index].healthState?.localObservation(now: node.supervisor.now()) {
            gossip(from: node) {
                if $0.supervisor.receive(report, aboutBackend: index, from: node.member.identity.name) {
                    $0.supervisor.publishSnapshot()
                }
            }
        }
    }

    /// Resends the requests that must leave a backend, which still does their work.
    private func failOver(on node: DegradedNode) {
        node.forwarded.removeAll { $0.backend == nil || $0.isOver || $0.hasHead }
        guard node.supervisor.backends.contains(where: \.isDown) else { return }
        let snapshot = node.supervisor.snapshot
        for old in node.forwarded where old.tried.count + 1 < scenario.attempts {
            guard let index = old.backend, snapshot.failover(fromBackend: index) == .all else { continue }
            _ = release(old)
            node.record(.connection(.backendDown), at: index, fingerprint: 0, isAimed: old.hasCookie)
            let new = Attempt(old.request, node: node, start: old.start)
            (old.isOver, new.tried) = (true, old.tried)
            _ = new.tried.insertIfNotFull(index)
            clock.after(old.start + old.request.patience - clock.now) { self.giveUp(new) }
            enqueue(new)
        }
    }

    private func enqueue(_ attempt: Attempt) {
        guard attempt.node.supervisor.sharedPool.tryEnterQueue(loopIndex: 0, rank: 0) else { return finish(attempt) }
        attempt.node.queue.insert(attempt, at: attempt.tried.isEmpty ? attempt.node.queue.count : 0)
        dispatchQueue(of: attempt.node)
        guard attempt.backend == nil else { return }
        clock.after(Pool.Queue.defaults.timeout / .seconds(1)) { if attempt.backend == nil { self.finish(attempt) } }
    }

    private func pick(for attempt: Attempt) -> BalancingAlgorithmResult {
        let table = attempt.node.supervisor.selectionTable
        if let index = attempt.request.session.flatMap({ cookies[$0] }) {
            attempt.hasCookie = true
            if table.acquire(stickyBackend: index, tried: attempt.tried) { return .backend(index) }
        }
        return table.acquire(key: attempt.request.start.bitPattern, random: &random, tried: attempt.tried)
    }

    private func dispatchQueue(of node: DegradedNode) {
        while let attempt = node.queue.first {
            if !attempt.isOver {
                switch pick(for: attempt) {
                case .backend(let index): forward(attempt, to: index)
                case .none: finish(attempt)
                case .full, .awaitingShare: return
                }
            }
            node.queue.removeFirst()
            node.supervisor.sharedPool.leaveQueue(loop: 0, firstRank: .max)
        }
    }

    private func release(_ attempt: Attempt) -> (backend: Int, nanoseconds: UInt64)? {
        guard let index = attempt.backend.take() else { return nil }
        let nanoseconds = UInt64((clock.now - attempt.sentAt) * 1e9)
        attempt.node.supervisor.backendList.backends[index].load.recordCompletion(nanoseconds: nanoseconds)
        if !attempt.node.queue.isEmpty { clock.after(0) { self.dispatchQueue(of: attempt.node) } }
        return (index, nanoseconds)
    }

    private func endResponse(_ attempt: Attempt, status: Int, isComplete: Bool = true) {
        guard let (index, time) = release(attempt) else { return }
        let isAimed = attempt.isOver || attempt.hasCookie
        if status >= 500 {
            attempt.node.record(.status(status), at: index, fingerprint: random.next(), isAimed: isAimed)
        } else {
            attempt.node.supervisor.backendList.backends[index].failureStreak.recordSuccess()
            if isComplete { attempt.node.observe(index, isSuccess: true) { $0.respondedAt = UInt64(clock.now * 1e9) } }
            attempt.node.observe(index, isSuccess: status == 200 && isComplete) {
                $0.recordResponse(status: status, isComplete: isComplete, time: time, isAimed: isAimed)
            }
        }
        if let session = attempt.request.session, !attempt.isOver { cookies[session] = index }
        finish(attempt, succeeded: status == 200 && isComplete)
    }

    private func connectionRefused(_ attempt: Attempt) {
        guard let (index, _) = release(attempt) else { return }
        attempt.node.record(.connection(.connectionRefused), at: index, fingerprint: 0, isAimed: false)
        _ = attempt.tried.insertIfNotFull(index)
        if attempt.tried.count < scenario.attempts { enqueue(attempt) } else { finish(attempt) }
    }

    // MARK: Clients

    private func arrive() {
        let rate = scenario.faultPeriod.contains(clock.now) ? scenario.peak ?? scenario.rate : scenario.rate
        clock.after(traffic.exponential(mean: 1 / rate)) { self.arrive() }
        let request = Request()
        let normal = (2 * traffic.exponential(mean: 1)).squareRoot() * cos(2 * .pi * traffic.unit())
        (request.start, request.luck) = (clock.now, FastRandomGenerator(seed: traffic.next()))
        request.work =
            scenario.work * exp(scenario.spread * (normal - scenario.spread / 2))
            * (traffic.unit() < scenario.costly.share ? scenario.costly.factor : 1)
        request.patience = traffic.unit() < scenario.cancelling ? traffic.unit() * scenario.work : scenario.patience
        if scenario.impatient > 0, traffic.unit() < scenario.impatient { request.patience = 2 * traffic.unit() }
        if scenario.measuredPeriod.contains(clock.now) { requests.append(request) }
        if scenario.hasSessions {
            let session = traffic.nextIntBelow(Int(3 * scenario.rate) + 1)
            request.session = session
            if traffic.nextIntBelow(20) == 0 { cookies[session] = nil }
        }
        send(request)
        if case .throttledCrawler = scenario.event(at: clock.now), traffic.unit() < 0.3 { crawl() }
    }

    private func crawl() {
        let request = Request()
        (request.start, request.luck) = (clock.now.nextUp, FastRandomGenerator(seed: traffic.next()))
        (request.isCrawler, request.patience, request.attempts) = (true, scenario.patience, scenario.retries)
        send(request)
    }

    private func send(_ request: Request) {
        request.attempts += 1
        let attempt = Attempt(request, node: nodes[request.luck.nextIntBelow(nodes.count)], start: clock.now)
        clock.after(request.patience) { self.giveUp(attempt) }
        enqueue(attempt)
    }

    private func giveUp(_ attempt: Attempt) {
        guard let index = attempt.backend else { return finish(attempt) }
        if attempt.hasHead { return endResponse(attempt, status: 200, isComplete: false) }
        attempt.node.observe(index) {
            $0.recordAbandonment(
                queued: UInt64((attempt.sentAt - attempt.start) * 1e9),
                waited: UInt64((clock.now - attempt.sentAt) * 1e9),
                isAimed: attempt.hasCookie
            )
        }
        if !scenario.halfCloses { _ = release(attempt) }
        finish(attempt)
    }

    private func finish(_ attempt: Attempt, succeeded: Bool = false) {
        guard !attempt.isOver else { return }
        attempt.isOver = true
        let request = attempt.request
        if !succeeded, request.attempts <= scenario.retries { return clock.after(0.1) { self.send(request) } }
        (request.latency, request.succeeded) = (clock.now - request.start, succeeded)
    }

    // MARK: Backends

    private func forward(_ attempt: Attempt, to index: Int) {
        (attempt.backend, attempt.sentAt, attempt.request.backend) = (index, clock.now, index)
        if scenario.hasChecks { attempt.node.forwarded.append(attempt) }
        let delay = 0.001 + scenario.roundTrip(to: index)
        if attempt.request.luck.unit() < fault(scenario.failing, index) ?? 0 {
            switch scenario.failure {
            case .status(let status): return clock.after(delay) { self.endResponse(attempt, status: status) }
            case .refused: return clock.after(delay) { self.connectionRefused(attempt) }
            case .stall: return attempt.hasHead = true
            case .badPath where attempt.node !== nodes[0]: break
            case .hang, .badPath: return clock.after(faultLeft(at: index)) { self.endResponse(attempt, status: 500) }
            }
        }
        if attempt.request.isCrawler {
            clock.after(delay) { self.endResponse(attempt, status: 429) }
        } else if busy[index] < scenario.slots {
            serve(attempt, at: index)
        } else if scenario.sheds {
            clock.after(delay) { self.endResponse(attempt, status: 503) }
        } else {
            queues[index].append { self.serve(attempt, at: index) }
        }
    }

    /// Handles a health check, which needs no work and does not notice error statuses.
    private func check(_ index: Int, from node: DegradedNode, reply: @escaping (Bool) -> Void) {
        if random.unit() < fault(scenario.failing, index) ?? 0 {
            switch scenario.failure {
            case .refused: return reply(false)
            case .hang: return
            case .badPath: if node === nodes[0] { return }
            case .status, .stall: break
            }
        }
        if busy[index] < scenario.slots || scenario.sheds { return reply(true) }
        queues[index].append {
            reply(true)
            self.queues[index].popFirst()?()
        }
    }

    private func faultLeft(at backend: Int) -> Double {
        max(0, scenario.faultPeriod(of: backend).upperBound - clock.now)
    }

    private func fault(_ values: [Double], _ backend: Int) -> Double? {
        backend < values.count && scenario.faultPeriod(of: backend).contains(clock.now) ? values[backend] : nil
    }

    private func serve(_ attempt: Attempt, at index: Int) {
        let work = attempt.isOver && scenario.skipsAbandoned ? 0 : attempt.request.work
        let luck = attempt.request.luck.unit()
        var (status, delay) = (luck < scenario.commonErrors ? 500 : 200, scenario.roundTrip(to: index))
        switch scenario.event(at: clock.now) {
        case .slowDatabase(let seconds): delay += seconds
        case .brokenEndpoint(let error): if luck > 0.85 { status = error }
        case .throttledCrawler, nil: break
        }
        busy[index] += 1
        clock.after(min(work * (fault(scenario.slowness, index) ?? 1), faultLeft(at: index) + work)) { [self] in
            busy[index] -= 1
            queues[index].popFirst()?()
            clock.after(delay) { self.endResponse(attempt, status: status) }
        }
    }
}
