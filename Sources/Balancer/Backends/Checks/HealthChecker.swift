import ApusConfiguration
import Balancing
import Base
import EventLoops
import FastCGI
import Glibc
import HTTPWire
import Health
import NIOCore
import NIOPosix
import Routing
import TLS

/// Runs one backend's active health checks by performing the actions of ``HealthCheckStateMachine``.
///
/// A checker has one deadline: the timeout of the current check or the start of the next. It uses a shared timer wheel,
/// because NIO searches its timer queue on every cancellation.
///
/// Confined to the control event loop.
final class HealthChecker: TimerWheelEntry, @unchecked Sendable {
    /// How many times process stalls may restart one check's timeout.
    ///
    /// Without a limit, a node that stalls regularly, as under a CPU quota, would never detect a hung backend.
    private static let maxTimeoutRestarts: Int = 2

    let eventLoop: any EventLoop
    let scheduler: HealthCheckScheduler
    let backend: SharedBackendState
    /// The destination of checks, when it is not the backend's address.
    let target: HealthCheck.Target?
    let probe: HealthCheckProbe
    /// The version of the PROXY header that a connection begins with; nil for none.
    let proxyProtocolVersion: ProxyProtocolHeader.Version?
    let tls: BackendTLS?
    let isHTTP2: Bool
    private let reportOutcome: (HealthCheckStateMachine.CheckOutcome) -> Void
    /// Closes idle connections to the backend; reports on the event loop whether there were any.
    private let closeIdleConnections: ((@escaping @Sendable (Bool) -> Void) -> Void)?
    private let timeout: Duration
    /// Whether the current health check's timeout was restarted after closing the idle connections to the backend.
    ///
    /// A backend that serves one connection at a time cannot respond to the check while a keep-alive connection is
    /// open.
    private var isTimeoutExtended = false
    /// The number of consecutive health checks that got a response only after the backend's idle connections were closed.
    private var checksBlockedByKeepAlive = 0
    var stateMachine: HealthCheckStateMachine
    var random: FastRandomGenerator
    /// When the current health check times out or the next one starts, in monotonic nanoseconds.
    private var deadlineNanoseconds = UInt64.max
    /// The value of ``HealthCheckScheduler/processStallCount`` when the health check's timer was set.
    private var processStallsWhenScheduled = 0
    /// How many times process stalls have restarted the current check's timeout.
    private var timeoutRestartCount: Int = 0
    /// Whether a check is queued in the scheduler.
    private var isQueuedInScheduler = false
    private var isResolvingRoot: Bool = false
    /// Retains the checker while it may have a deadline, because the timer wheel does not.
    private var retainedSelf: HealthChecker?
    var connection: HealthCheckConnection?
    var pendingConnection: HealthCheckConnection?
    /// The reader of the current check's response; nil for UDP.
    var handler: HealthCheckHandler?
    /// The sequence number of the check in progress, or nil between checks.
    var currentCheckID: UInt64?
    /// Why the last check failed, if its outcome does not already say so.
    var failureReason: String?
    /// Whether the backend responded to the last check, but with an unexpected status or content.
    private(set) var wasRejected: Bool = false
    var sourceAddresses: [SocketAddress] = []
    /// Returns whether a drain status now drains the backend, rather than counting as a failure.
    var acceptsDrainStatus: () -> Bool = { true }
    var measuresRoundTrip: Bool = false
    /// The round-trip time of the last connection in microseconds.
    var roundTrip: Int?
    /// The phase in which the last check timed out; nil if it did not time out.
    private(set) var lastTimeoutPhase: BackendOverloadDetector.CheckTimeoutPhase?

    /// Creates a checker without starting it.
    ///
    /// `body` is the required response content. `closeIdleConnections` reports on the event loop whether it closed any.
    /// `reportOutcome` is called on the event loop with the outcome of each check.
    init(
        eventLoop: any EventLoop,
        scheduler: HealthCheckScheduler,
        backend: SharedBackendState,
        check: HealthCheck,
        target: HealthCheck.Target? = nil,
        expecting body: HealthCheckBodyMatcher? = nil,
        script: HealthCheckScript? = nil,
        proxyProtocolVersion: ProxyProtocolHeader.Version? = nil,
        tls: PoolTLS = PoolTLS(),
        isHTTP2: Bool = false,
        history: HealthCheckHistory.State = .unchecked,
        seed: UInt64,
        closeIdleConnections: ((@escaping @Sendable (Bool) -> Void) -> Void)? = nil,
        reportOutcome: @escaping (HealthCheckStateMachine.CheckOutcome) -> Void
    ) {
        self.eventLoop = eventLoop
        self.scheduler = scheduler
        self.backend = backend
        self.target = target
        self.reportOutcome = reportOutcome
        self.timeout = check.timeout
        let probe = HealthCheckProbe(
            check,
            to: backend.endpoint.redirected(to: target),
            isTrafficPort: target == nil,
            expecting: body,
            script: script
        )
        self.probe = probe
        let isDatagram = if case .datagram = probe.expectedResponse { true } else { false }
        // Apply the backend's TLS and PROXY protocol settings only to checks on its traffic port, since another port
        // may belong to a different server.
        let isBackend = target == nil && !isDatagram
        self.closeIdleConnections = isBackend ? closeIdleConnections : nil
        self.proxyProtocolVersion = isBackend ? proxyProtocolVersion : nil
        let used: BackendTLS? = isBackend && check.inheritsTLS ? tls.traffic : tls.checks
        self.tls = used
        // A gRPC check uses HTTP/2 even on a separate health check port.
        self.isHTTP2 = probe.isGRPC || isBackend && (isHTTP2 || used?.tlsSettings.negotiatesProtocol == true)
        self.random = FastRandomGenerator(seed: seed)
        self.stateMachine = HealthCheckStateMachine(
            kind: probe.kind,
            schedule: HealthCheckSchedule(interval: check.interval),
            timeout: check.timeout,
            history: HealthCheckHistory(
                state: history,
                healthyThreshold: check.healthyThreshold,
                unhealthyThreshold: check.unhealthyThreshold
            )
        )
    }

    /// The health state derived from the results so far.
    var history: HealthCheckHistory { self.stateMachine.history }

    func start() {
        self.retainedSelf = self
        self.perform(self.stateMachine.start(using: &self.random))
    }

    /// Runs a check as soon as possible, unless one is in progress; the next is due one interval later.
    func checkNow() {
        guard self.currentCheckID == nil, !self.isQueuedInScheduler else { return }
        self.isQueuedInScheduler = true
        self.scheduler.startOrQueueCheck(self)
    }

    /// Called by the scheduler to start the queued check; does nothing if the checker has been stopped.
    func startQueuedCheck() {
        guard self.isQueuedInScheduler else { return }
        self.isQueuedInScheduler = false
        self.perform(self.stateMachine.startDueCheck())
    }

    /// Schedules the next health check earlier than the regular interval would.
    func scheduleFastRecheck() {
        guard let delay = self.stateMachine.fastRecheckDelay(using: &self.random),
            NIODeadline.now().uptimeNanoseconds &+ delay.nanoseconds < self.deadlineNanoseconds
        else { return }
        self.setDeadline(after: delay)
    }

    /// Stops checking permanently.
    func stop() {
        self.perform(self.stateMachine.stop())
        self.isQueuedInScheduler = false
        self.scheduler.timers.remove(self)
        self.retainedSelf = nil
    }

    func perform(_ action: HealthCheckStateMachine.Action) {
        switch action {
        case .none:
            break
        case .schedule(let delay):
            self.currentCheckID = nil
            self.scheduleNextCheck(after: delay)
        case .connect(let check, let timeout):
            self.setDeadline(after: timeout)
            self.connect(checkID: check, timeout: timeout)
        case .sendRequest:
            guard let connection = self.connection else { break }
            if let (request, head) = self.probe.unresolved {
                self.sendWithResolvedRoot(request, head: head)
            } else if let request = self.probe.request {
                connection.send(request)
            } else {
                self.handler?.startScript(send: connection.send)
            }
        case .conclude(let conclusion):
            self.wasRejected =
                switch conclusion.failure {
                case .status: true
                case .invalidResponse: self.handler?.mismatch != nil
                case .connect, .timeout, nil: false
                }
            self.suspendKeepAliveIfBlockingChecks(didRespond: conclusion.failure == nil)
            self.closeConnection()
            self.scheduleNextCheck(after: conclusion.nextCheckDelay)
            self.reportOutcome(conclusion)
        case .abandon:
            self.closeConnection()
        }
    }

    /// Sends the check to the release that visitors get.
    private func sendWithResolvedRoot(_ request: FastCGIRequest, head: ByteBuffer) {
        // A lookup that has outlasted its check serves the current one, so a hung file system occupies one thread.
        guard !self.isResolvingRoot else { return }
        self.isResolvingRoot = true
        request.resolveRoot(on: self.eventLoop).whenComplete { result in
            self.isResolvingRoot = false
            var request: FastCGIRequest = request
            if case .success(let root) = result { request.root = root }
            if let records = request.records(for: head) { self.connection?.send(records) }
        }
    }

    /// Schedules the next health check, rounding its delay up so that it starts together with other checks.
    private func scheduleNextCheck(after delay: Duration) {
        self.setDeadline(
            after: delay
                + HealthCheckScheduler.extraDelayUntilNextBatch(after: delay, now: NIODeadline.now().uptimeNanoseconds)
        )
    }

    private func setDeadline(after delay: Duration) {
        let now = NIODeadline.now().uptimeNanoseconds
        self.deadlineNanoseconds = now &+ delay.nanoseconds
        self.processStallsWhenScheduled = self.scheduler.processStallCount
        self.scheduler.timers.setDeadline(self, now: now, after: delay.nanoseconds)
    }

    /// Starts the next check or times out the current one.
    override func deadlineReached(now: UInt64) {
        self.scheduler.detectProcessStall(timerDeadline: self.deadlineNanoseconds, now: now)
        guard let check = self.currentCheckID else { return self.checkNow() }
        // A stall may have kept this process from sending the check or reading the response.
        let didStall: Bool = self.processStallsWhenScheduled != self.scheduler.processStallCount
        if didStall, self.timeoutRestartCount < Self.maxTimeoutRestarts {
            self.timeoutRestartCount += 1
            self.setDeadline(after: self.timeout)
        } else {
            // A response that arrived in time counts even if it has not been read yet.
            self.scheduler.sockets.pollSocketEvents()
            self.checkTimedOut(checkID: check)
        }
    }

    private func connect(checkID check: UInt64, timeout: Duration) {
        self.currentCheckID = check
        self.failureReason = nil
        self.lastTimeoutPhase = nil
        self.isTimeoutExtended = false
        self.timeoutRestartCount = 0
        if let attempt = BackendAddressFailover(
            self.backend,
            target: self.target,
            timeout: timeout.nanoseconds
        ) {
            self.connect(attempt, checkID: check)
        } else {
            self.failureReason = "host name has no addresses"
            self.checkFailed(checkID: check)
        }
    }

    func checkTimedOut(checkID check: UInt64) {
        // A wrong response on a connection that stays open is a failure, whereas a timeout may count as overload.
        if self.currentCheckID == check, let mismatch = self.handler?.mismatch {
            self.failureReason = mismatch
            return self.checkFailed(checkID: check)
        }
        if self.currentCheckID == check, self.connection != nil, !self.isTimeoutExtended,
            let closeIdleConnections = self.closeIdleConnections
        {
            self.isTimeoutExtended = true
            closeIdleConnections { [weak self] wereAny in
                self?.idleConnectionsClosed(didCloseAny: wereAny, checkID: check)
            }
            return
        }
        if self.currentCheckID == check { self.lastTimeoutPhase = self.connection == nil ? .connect : .response }
        if self.currentCheckID == check, self.connection == nil {
            self.failureReason = "connect timeout"
            self.backend.reportUnreachable()
        }
        self.perform(self.stateMachine.timedOut(checkID: check, using: &self.random))
    }

    /// Restarts the health check's timeout if any idle connections were closed, and otherwise times the check out.
    ///
    /// An idle keep-alive connection blocks a backend that serves one connection at a time.
    private func idleConnectionsClosed(didCloseAny: Bool, checkID check: UInt64) {
        guard self.currentCheckID == check else { return }
        if didCloseAny {
            self.setDeadline(after: self.timeout)
        } else {
            self.checkTimedOut(checkID: check)
        }
    }

    /// Disables keep-alive if two consecutive checks got a response only after idle connections were closed.
    private func suspendKeepAliveIfBlockingChecks(didRespond: Bool) {
        guard self.closeIdleConnections != nil, didRespond else { return }
        self.checksBlockedByKeepAlive = self.isTimeoutExtended ? self.checksBlockedByKeepAlive + 1 : 0
        if self.checksBlockedByKeepAlive > 1 { self.backend.suspendKeepAlive() }
    }

    func checkFailed(checkID check: UInt64) {
        self.perform(self.stateMachine.checkFailed(checkID: check, using: &self.random))
    }

    private func closeConnection() {
        self.currentCheckID = nil
        self.handler = nil
        self.pendingConnection?.close()
        self.pendingConnection = nil
        self.connection?.close()
        self.connection = nil
    }
}
