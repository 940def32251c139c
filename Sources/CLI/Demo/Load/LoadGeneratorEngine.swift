import NIOCore
import NIOPosix

/// The demo's open-loop load generator, with random arrivals independent of responses.
///
/// Confined to its event loop.
final class LoadGeneratorEngine {
    /// The maximum number of in-flight requests, beyond which the results would measure only queueing delay.
    static let maxInFlightRequests = 400
    /// The maximum number of overdue requests sent at once after a stall.
    private static let maxOverdueRequestsPerBurst = 100
    /// Keep-alive connections idle for longer are not reused, since the node may be about to close them.
    private static let maxIdleTime = TimeAmount.seconds(20)
    /// A killed node refuses connections immediately, so a slow connection attempt only means that the machine is busy.
    private static let connectTimeout: TimeAmount = .seconds(15)

    private let loop: any EventLoop
    private var targets: LoadGeneratorTargets
    private var statistics: LoadGeneratorStatistics
    private var idleConnectionsByNode: [[LoadGeneratorConnection]]
    private var inFlightRequestCount = 0
    private var arrivalSchedule: PoissonRequestSchedule?
    private var isNextRequestScheduled = false
    private(set) var isStopping = false
    private(set) var wasStoppedByCommand = false

    init(shares: [Int], loop: any EventLoop) {
        self.loop = loop
        targets = LoadGeneratorTargets(shares: shares)
        statistics = LoadGeneratorStatistics(nodes: shares.count)
        idleConnectionsByNode = shares.map { _ in [] }
    }

    /// The load generator's response counts and latencies so far.
    var results: LoadGeneratorResults {
        var results = statistics.currentResults
        results.isIdle = inFlightRequestCount == 0 && arrivalSchedule?.nextRequestTime == nil
        return results
    }

    /// Executes a command from the demo and returns the current load results as acknowledgement.
    func execute(_ command: LoadGeneratorCommand) -> LoadGeneratorResults {
        targets.apply(command)
        statistics.countExecutedCommand()
        switch command {
        case .rate(let rate):
            arrivalSchedule = PoissonRequestSchedule(
                requestsPerSecond: rate,
                count: nil,
                seed: .random(in: 0...Int.max),
                start: .now()
            )
            // Send the first request before the acknowledgement, because a demo that stops without traffic reports a failure.
            sendDueRequests()
        case .batch(let count, let rate, let seed):
            arrivalSchedule = PoissonRequestSchedule(requestsPerSecond: rate, count: count, seed: seed, start: .now())
            scheduleNextRequest()
        case .pause: arrivalSchedule = nil
        case .startWindow:
            let previousWindow = results
            statistics.beginMeasurementWindow()
            return previousWindow
        case .ports, .restarted: closeStaleConnections()
        case .end:
            wasStoppedByCommand = true
            stop()
        case .kill: break
        }
        return results
    }

    func stop() {
        isStopping = true
        arrivalSchedule = nil
        for connection in idleConnectionsByNode.joined() { connection.close() }
    }

    // MARK: Arrivals

    private func scheduleNextRequest() {
        guard !isNextRequestScheduled, !isStopping, let nextArrival = arrivalSchedule?.nextRequestTime else { return }
        isNextRequestScheduled = true
        loop.assumeIsolated().scheduleTask(deadline: nextArrival) {
            self.isNextRequestScheduled = false
            self.sendDueRequests()
        }
    }

    /// Sends the generated requests that are due and schedules the next one.
    private func sendDueRequests() {
        let now = NIODeadline.now()
        var count = 0
        while let nodes = arrivalSchedule?.takeNodeOrderForDueRequest(now: now, targets: targets) {
            if count < Self.maxOverdueRequestsPerBurst {
                start(LoadGeneratorRequest(startTime: now, untriedNodeIndices: nodes))
            }
            count += 1
        }
        scheduleNextRequest()
    }

    private func start(_ request: LoadGeneratorRequest) {
        guard inFlightRequestCount < Self.maxInFlightRequests else {
            statistics.recordSkippedRequest()
            return
        }
        inFlightRequestCount += 1
        dispatch(request)
    }

    // MARK: Connections

    /// Sends a request to the next node that it has not tried.
    private func dispatch(_ request: LoadGeneratorRequest) {
        var request = request
        guard !request.untriedNodeIndices.isEmpty else {
            recordLostRequest(wasNodeKilled: false)
            return
        }
        let node = request.untriedNodeIndices.removeFirst()
        while let connection = idleConnectionsByNode[node].popLast() {
            if connection.isReusable(maxIdle: Self.maxIdleTime) {
                connection.send(request)
                return
            }
            connection.close()
        }
        connect(toNodeAt: node, for: request)
    }

    private func connect(toNodeAt node: Int, for request: LoadGeneratorRequest) {
        let target = targets.targets[node]
        guard let address = try? SocketAddress(ipAddress: "127.0.0.1", port: target.port) else {
            return handleConnectFailure(request, nodeIndex: node)
        }
        let connection = LoadGeneratorConnection(engine: self, nodeIndex: node, nodeGeneration: target.generation)
        let bound = NIOLoopBound(connection, eventLoop: loop)
        ClientBootstrap(group: loop)
            .connectTimeout(Self.connectTimeout)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(bound.value)
                }
            }
            .connect(to: address)
            .assumeIsolated()
            .whenComplete { result in
                switch result {
                case .success: connection.send(request)
                case .failure: self.handleConnectFailure(request, nodeIndex: node)
                }
            }
    }

    private func handleConnectFailure(_ request: LoadGeneratorRequest, nodeIndex node: Int) {
        let now = Duration.nanoseconds(Int64(clamping: NIODeadline.now().uptimeNanoseconds))
        targets.recordConnectFailure(nodeIndex: node, now: now)
        if !request.untriedNodeIndices.isEmpty { statistics.recordFailover() }
        dispatch(request)
    }

    /// Records a response, and pools the connection if `keepAlive` is true.
    func didReceiveResponse(
        _ connection: LoadGeneratorConnection,
        status: Int,
        requestStartTime: NIODeadline,
        keepAlive: Bool
    ) {
        inFlightRequestCount -= 1
        let latency = Duration.nanoseconds((NIODeadline.now() - requestStartTime).nanoseconds)
        statistics.recordResponse(status: status, node: connection.nodeIndex, latency: latency)
        let isCurrent = targets.targets[connection.nodeIndex].generation == connection.nodeRestartGeneration
        if keepAlive, isCurrent, !isStopping {
            idleConnectionsByNode[connection.nodeIndex].append(connection)
        } else {
            connection.close()
        }
    }

    /// Records that a connection closed before its response arrived.
    func connectionLost(_ connection: LoadGeneratorConnection) {
        let target = targets.targets[connection.nodeIndex]
        recordLostRequest(wasNodeKilled: target.isKilled && connection.nodeRestartGeneration == target.generation)
    }

    private func recordLostRequest(wasNodeKilled: Bool) {
        inFlightRequestCount -= 1
        statistics.recordLostRequest(wasNodeKilled: wasNodeKilled)
    }

    /// Removes a connection that closed while idle.
    func removeIdleConnection(_ connection: LoadGeneratorConnection) {
        idleConnectionsByNode[connection.nodeIndex].removeAll { $0 === connection }
    }

    /// Closes idle connections to node processes that have been replaced.
    private func closeStaleConnections() {
        for node in idleConnectionsByNode.indices {
            let generation = targets.targets[node].generation
            let former = idleConnectionsByNode[node].filter { $0.nodeRestartGeneration != generation }
            idleConnectionsByNode[node].removeAll { $0.nodeRestartGeneration != generation }
            for connection in former { connection.close() }
        }
    }
}
