import NIOCore

/// Simulates a demo backend's latency and failures.
///
/// Confined to its event loop.
final class DemoBackendSimulator {
    /// How the simulated backend handles a request: it responds after a delay, or closes the connection.
    enum SimulatedResponse: Equatable {
        case respond(status: Int, after: TimeAmount)
        /// Close the connection without a response.
        case hangUp
    }

    private let kind: DemoBackendKind
    private let startTime: NIODeadline
    private var queue = SimulatedWorkQueue(workers: 8)
    private var connectionLimitedQueue = SimulatedWorkQueue(workers: DemoBackendMode.connectionLimit)
    private(set) var inFlightRequestCount = 0
    private(set) var requestCount = 0
    /// The number of requests dropped, with status 503 or without a response.
    private(set) var droppedRequestCount = 0
    /// The number of requests that arrived while all workers were busy, during the `max_connections` scenario.
    private(set) var requestsOverConnectionLimit = 0
    var mode = DemoBackendMode.normal

    init(_ kind: DemoBackendKind, startTime: NIODeadline) {
        self.kind = kind
        self.startTime = startTime
    }

    /// Returns the simulated response to a health check.
    func healthCheckResponse(now: NIODeadline) -> SimulatedResponse {
        .respond(status: isFailing(now) ? 503 : 200, after: .zero)
    }

    /// Starts a simulated request.
    ///
    /// `relativeCost`, from 0 to 1, scales its service time, except in the `max_connections` scenario.
    func beginRequest(now: NIODeadline, relativeCost: Double) -> SimulatedResponse {
        let others = inFlightRequestCount
        inFlightRequestCount += 1
        requestCount += 1
        if isFailing(now) {
            droppedRequestCount += 1
            return .hangUp
        }
        if mode == .sick, kind == .flaky, requestCount.isMultiple(of: 3) {
            droppedRequestCount += 1
            return .respond(status: 503, after: .zero)
        }
        if mode == .limited {
            if inFlightRequestCount > DemoBackendMode.connectionLimit { requestsOverConnectionLimit += 1 }
            let work = TimeAmount.milliseconds(Int64(DemoBackendMode.limitScenarioServiceMilliseconds))
            return .respond(status: 200, after: connectionLimitedQueue.enqueue(serviceTime: work, now: now))
        }
        // The service time varies between 0.5 and 1.5 times its mean.
        let factor = 0.5 + relativeCost
        func work(_ milliseconds: Double) -> TimeAmount { .microseconds(Int64(milliseconds * factor * 1_000)) }
        switch kind {
        case .steady, .flaky: return .respond(status: 200, after: queue.enqueue(serviceTime: work(40), now: now))
        case .slow: return .respond(status: 200, after: queue.enqueue(serviceTime: work(80), now: now))
        // Quadratic: doubling the concurrency quadruples the service time.
        case .weak: return .respond(status: 200, after: work(min(10 + 20 * Double(others * others), 2_000)))
        }
    }

    func endRequest() {
        inFlightRequestCount -= 1
    }

    private func isFailing(_ now: NIODeadline) -> Bool {
        guard kind == .flaky, mode == .normal else { return false }
        // The flaky backend fails for two seconds out of every five, but not in the first second, so that the demo starts cleanly.
        return (1...2).contains((now - startTime).nanoseconds / 1_000_000_000 % 5)
    }
}
