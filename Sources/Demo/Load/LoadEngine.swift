import Glibc
import NIOCore
import NIOPosix

/// The demo's open-loop load generator, with random arrivals independent of responses.
///
/// Confined to its event loop.
final class LoadEngine {
    /// The maximum number of in-flight requests, beyond which the results would measure only queueing delay.
    static let maxInFlight = 400
    /// The maximum number of overdue requests sent at once after a stall.
    private static let maxCatchUpRequests = 100
    /// Keep-alive connections idle for longer are not reused, since the node may be about to close them.
    private static let maxIdleTime = TimeAmount.seconds(20)

    private let loop: any EventLoop
    private var random = SystemRandomNumberGenerator()
    private var targets: LoadTargets
    private(set) var statistics: LoadStatistics
    private var idleConnectionsByNode: [[LoadConnection]]
    private var inFlight = 0
    private var requestsPerSecond = 0
    private var nextArrival = NIODeadline.now()
    private var isArrivalScheduled = false
    private(set) var isEnding = false
    private(set) var wasStoppedByCommand = false

    init(shares: [Int], loop: any EventLoop) {
        self.loop = loop
        targets = LoadTargets(shares: shares)
        statistics = LoadStatistics(nodes: shares.count)
        idleConnectionsByNode = shares.map { _ in [] }
    }

    /// Whether no request is in flight.
    var isIdle: Bool { inFlight == 0 }

    /// Executes a command and returns the report that acknowledges it.
    func execute(_ order: LoadGeneratorCommand) -> LoadResults {
        targets.apply(order)
        statistics.recordCommand()
        let report = statistics.current
        switch order {
        case .rate(let rate):
            self.requestsPerSecond = rate
            nextArrival = .now()
            scheduleArrival()
        case .startWindow: statistics.beginWindow()
        case .ports, .restarted: closeStaleConnections()
        case .end:
            wasStoppedByCommand = true
            stop()
        case .kill: break
        }
        return report
    }

    func stop() {
        isEnding = true
        for connection in idleConnectionsByNode.joined() { connection.close() }
    }

    // MARK: Arrivals

    private func scheduleArrival() {
        guard !isArrivalScheduled, requestsPerSecond > 0, !isEnding else { return }
        isArrivalScheduled = true
        loop.assumeIsolated().scheduleTask(deadline: nextArrival) {
            self.isArrivalScheduled = false
            self.sendDueRequests()
        }
    }

    /// Starts the requests that are due and schedules the next arrival of the Poisson process.
    private func sendDueRequests() {
        let now = NIODeadline.now()
        var count = 0
        while nextArrival <= now, requestsPerSecond > 0, !isEnding {
            if count < Self.maxCatchUpRequests { startRequest(now) }
            count += 1
            // Inter-arrival times are exponentially distributed, with a minimum of one microsecond.
            let gap = -log(Double.random(in: Double.leastNormalMagnitude...1, using: &random))
            nextArrival = nextArrival + .microseconds(max(1, Int64(gap * 1_000_000 / Double(requestsPerSecond))))
        }
        scheduleArrival()
    }

    private func startRequest(_ now: NIODeadline) {
        guard inFlight < Self.maxInFlight else {
            statistics.recordSkipped()
            return
        }
        inFlight += 1
        let time = Duration.nanoseconds(Int64(clamping: now.uptimeNanoseconds))
        let order = targets.nodesToTry(now: time, using: &random)
        dispatch(LoadRequest(startTime: now, untriedNodes: order))
    }

    // MARK: Connections

    /// Sends a request to the next node that it has not tried.
    private func dispatch(_ request: LoadRequest) {
        var request = request
        guard !request.untriedNodes.isEmpty else {
            recordLostRequest(onPurpose: false)
            return
        }
        let node = request.untriedNodes.removeFirst()
        while let connection = idleConnectionsByNode[node].popLast() {
            if connection.isReusable(maxIdle: Self.maxIdleTime) {
                connection.send(request)
                return
            }
            connection.close()
        }
        connect(to: node, for: request)
    }

    private func connect(to node: Int, for request: LoadRequest) {
        let target = targets.targets[node]
        let connection = LoadConnection(engine: self, nodeIndex: node, generation: target.generation)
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
                case .failure: self.handleConnectFailure(request, by: node)
                }
            }
    }

    private func handleConnectFailure(_ request: LoadRequest, by node: Int) {
        let now = Duration.nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds))
        targets.recordConnectFailure(node, now: now)
        if !request.untriedNodes.isEmpty { statistics.recordFailover() }
        dispatch(request)
    }

    /// Records a response, and pools the connection if `keepAlive` is true.
    func didReceiveResponse(_ connection: LoadConnection, status: Int, began: NIODeadline, keepAlive: Bool) {
        inFlight -= 1
        let latency = Duration.nanoseconds((NIODeadline.now() - began).nanoseconds)
        statistics.recordResponse(status: status, node: connection.nodeIndex, latency: latency)
        let isCurrent = targets.targets[connection.nodeIndex].generation == connection.generation
        if keepAlive, isCurrent, !isEnding {
            idleConnectionsByNode[connection.nodeIndex].append(connection)
        } else {
            connection.close()
        }
    }

    /// Records that a connection closed before its response arrived.
    func connectionLost(_ connection: LoadConnection) {
        let target = targets.targets[connection.nodeIndex]
        recordLostRequest(onPurpose: target.isKilled && connection.generation == target.generation)
    }

    private func recordLostRequest(onPurpose: Bool) {
        inFlight -= 1
        statistics.recordLost(onPurpose: onPurpose)
    }

    /// Removes a connection that closed while idle.
    func removeIdleConnection(_ connection: LoadConnection) {
        idleConnectionsByNode[connection.nodeIndex].removeAll { $0 === connection }
    }

    /// Closes idle connections to node processes that have been replaced.
    private func closeStaleConnections() {
        for node in idleConnectionsByNode.indices {
            let generation = targets.targets[node].generation
            let former = idleConnectionsByNode[node].filter { $0.generation != generation }
            idleConnectionsByNode[node].removeAll { $0.generation != generation }
            for connection in former { connection.close() }
        }
    }
}
