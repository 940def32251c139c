import Backends
import Balancing
import EventLoops
import NIOCore

/// Reports one event loop's observations of backends to the control plane in batches.
///
/// Requests therefore write no memory that other event loops use. Confined to its event loop.
final class ObservationBuffer {
    var deliver: (LoopObservations) -> Void = { _ in }
    private let eventLoop: any EventLoop
    private var backends: [PerLoopBackendState] = []

    private var batch: LoopObservations = LoopObservations()

    init(eventLoop: any EventLoop) {
        self.eventLoop = eventLoop
    }

    /// Includes a backend in the next batch.
    func add(_ backend: PerLoopBackendState) {
        self.scheduleFlush()
        backend.hasObservation = true
        self.backends.append(backend)
    }

    func addWastedQueueTime(_ nanoseconds: UInt64, in pool: PerLoopPoolState) {
        self.scheduleFlush()
        self.batch.wastedQueueTime[pool.settings.name, default: .zero] += .nanoseconds(nanoseconds)
    }

    private func scheduleFlush() {
        guard self.backends.isEmpty, self.batch.wastedQueueTime.isEmpty else { return }
        self.eventLoop.assumeIsolated().scheduleTask(in: TimeAmount(PoolWeigher.updateInterval)) { self.flush() }
    }

    private func flush() {
        self.batch.backends = self.backends.map { ($0.shared, $0.observation) }
        self.deliver(self.batch)
        self.batch = LoopObservations()
        for backend in self.backends { (backend.observation, backend.hasObservation) = (BackendObservation(), false) }
        self.backends.removeAll(keepingCapacity: true)
    }
}

/// Observations for weighting.
///
/// A request `isAimed` if the client could choose its backend. Its outcome is shown to operators but changes no weight.
extension PerLoopPoolState {
    func observeRoundTrip(of connection: Connection?, to backend: PerLoopBackendState) {
        guard self.snapshot.hasZones, backend.observation.roundTrip == nil else { return }
        if !backend.hasObservation { self.worker.observations.add(backend) }
        backend.observation.roundTrip = connection?.roundTrip
    }

    func observeSuccess(at backend: PerLoopBackendState, isAimed: Bool = false, nanoseconds: UInt64? = nil) {
        if !backend.hasObservation { self.worker.observations.add(backend) }
        backend.observation.hasSuccess = true
        backend.observation.failureStreak = 0
        guard !isAimed else { return }
        backend.observation.outcomes.successes &+= 1
        if let nanoseconds { backend.observation.outcomes.times.record(nanoseconds: nanoseconds) }
    }

    func observe(
        _ failure: BackendFailure,
        at backend: PerLoopBackendState,
        isAimed: Bool = false,
        waited: UInt64? = nil
    ) {
        if !backend.hasObservation { self.worker.observations.add(backend) }
        // Clients also give up on healthy backends, such as during long polls.
        if failure != .abandoned {
            backend.observation.failureStreak += 1
            backend.observation.lastFailure = failure
        }
        guard !isAimed else { return }
        if failure.isConnectFailure {
            backend.observation.connectFailures += 1
        } else {
            backend.observation.outcomes.failures += 1
        }
        if let waited { backend.observation.outcomes.waits.record(nanoseconds: waited) }
    }
}
