import Glibc
import NIOCore
import NIOPosix

/// All clients of the demo: requests come at random moments, whatever became of those before; confined to its event loop.
final class LoadEngine {
    /// Requests on their way at a time, at most; more would only measure the queue.
    static let inFlightMax = 400
    /// Arrivals made up for at a time when the process was held up.
    private static let catchUpMax = 100
    /// A kept connection that was idle for longer is not used any more: the node may be about to close it.
    private static let idleMax = TimeAmount.seconds(20)

    private let loop: any EventLoop
    private var random = SystemRandomNumberGenerator()
    private var targets: LoadTargets
    private(set) var statistics: LoadStatistics
    private var idle: [[LoadConnection]]
    private var inFlight = 0
    private var rate = 0
    private var nextArrival = NIODeadline.now()
    private var isTimerSet = false
    private(set) var isEnding = false
    /// Whether it ended because of an order.
    private(set) var wasToldToEnd = false

    init(shares: [Int], loop: any EventLoop) {
        self.loop = loop
        targets = LoadTargets(shares: shares)
        statistics = LoadStatistics(nodes: shares.count)
        idle = shares.map { _ in [] }
    }

    /// Whether nothing is on its way.
    var isIdle: Bool { inFlight == 0 }

    /// Carries out an order; gives the report that answers it.
    func follow(_ order: LoadOrder) -> LoadResults {
        targets.follow(order)
        statistics.recordOrder()
        let report = statistics.current
        switch order {
        case .rate(let rate):
            self.rate = rate
            nextArrival = .now()
            scheduleArrival()
        case .window: statistics.beginWindow()
        case .ports, .back: closeFormer()
        case .end:
            wasToldToEnd = true
            end()
        case .kill: break
        }
        return report
    }

    func end() {
        isEnding = true
        for connection in idle.joined() { connection.close() }
    }

    // MARK: Arrivals

    private func scheduleArrival() {
        guard !isTimerSet, rate > 0, !isEnding else { return }
        isTimerSet = true
        loop.assumeIsolated().scheduleTask(deadline: nextArrival) {
            self.isTimerSet = false
            self.arrive()
        }
    }

    /// Begins what is due, and sets the timer for what comes next: a Poisson process.
    private func arrive() {
        let now = NIODeadline.now()
        var count = 0
        while nextArrival <= now, rate > 0, !isEnding {
            if count < Self.catchUpMax { begin(now) }
            count += 1
            // At least a microsecond, though the logarithm may be 0.
            let gap = -log(Double.random(in: Double.leastNormalMagnitude...1, using: &random))
            nextArrival = nextArrival + .microseconds(max(1, Int64(gap * 1_000_000 / Double(rate))))
        }
        scheduleArrival()
    }

    private func begin(_ now: NIODeadline) {
        guard inFlight < Self.inFlightMax else {
            statistics.recordHeldBack()
            return
        }
        inFlight += 1
        let time = Duration.nanoseconds(Int64(clamping: now.uptimeNanoseconds))
        let order = targets.order(now: time, using: &random)
        offer(LoadRequest(began: now, rest: order))
    }

    // MARK: Connections

    /// Sends a request to the next node that it has not been offered to.
    private func offer(_ request: LoadRequest) {
        var request = request
        guard !request.rest.isEmpty else {
            lose(onPurpose: false)
            return
        }
        let node = request.rest.removeFirst()
        while let connection = idle[node].popLast() {
            if connection.isUsable(idleMax: Self.idleMax) {
                connection.send(request)
                return
            }
            connection.close()
        }
        connect(to: node, for: request)
    }

    private func connect(to node: Int, for request: LoadRequest) {
        let target = targets.targets[node]
        let connection = LoadConnection(engine: self, node: node, generation: target.generation)
        let bound = NIOLoopBound(connection, eventLoop: loop)
        ClientBootstrap(group: loop)
            .connectTimeout(.seconds(2))
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(bound.value)
                }
            }
            .connect(host: "127.0.0.1", port: target.port)
            .assumeIsolated()
            .whenComplete { result in
                switch result {
                case .success: connection.send(request)
                case .failure: self.refused(request, by: node)
                }
            }
    }

    private func refused(_ request: LoadRequest, by node: Int) {
        let now = Duration.nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds))
        targets.refused(node, now: now)
        if !request.rest.isEmpty { statistics.recordMoved() }
        offer(request)
    }

    /// A connection got an answer; it may be used again when `keepAlive`.
    func answered(_ connection: LoadConnection, status: Int, began: NIODeadline, keepAlive: Bool) {
        inFlight -= 1
        let latency = Duration.nanoseconds((NIODeadline.now() - began).nanoseconds)
        statistics.recordAnswer(status: status, node: connection.node, latency: latency)
        let isCurrent = targets.targets[connection.node].generation == connection.generation
        if keepAlive, isCurrent, !isEnding {
            idle[connection.node].append(connection)
        } else {
            connection.close()
        }
    }

    /// A connection ended with a request whose answer had not come.
    func lost(_ connection: LoadConnection) {
        let target = targets.targets[connection.node]
        lose(onPurpose: target.isKilled && connection.generation == target.generation)
    }

    private func lose(onPurpose: Bool) {
        inFlight -= 1
        statistics.recordLost(onPurpose: onPurpose)
    }

    /// A connection ended while idle.
    func ended(_ connection: LoadConnection) {
        idle[connection.node].removeAll { $0 === connection }
    }

    /// Closes connections to former processes of the nodes.
    private func closeFormer() {
        for node in idle.indices {
            let generation = targets.targets[node].generation
            let former = idle[node].filter { $0.generation != generation }
            idle[node].removeAll { $0.generation != generation }
            for connection in former { connection.close() }
        }
    }
}
