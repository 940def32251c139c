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

    func addQueueLoss(in pool: PerLoopPoolState) {
        self.scheduleFlush()
        self.batch.queueLosses[pool.settings.name, default: 0] += 1
    }

    private func scheduleFlush() {
        guard self.backends.isEmpty, self.batch.queueLosses.isEmpty else { return }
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
extension PerLoopPoolState {
    /// Changes a backend's observation, and includes it in the next batch.
    @inline(__always)
    func observe(_ backend: PerLoopBackendState, _ change: (inout BackendObservation) -> Void) {
        if !backend.hasObservation { self.worker.observations.add(backend) }
        change(&backend.observation)
    }

    func observeRoundTrip(of connection: Connection?, to backend: PerLoopBackendState) {
        guard self.snapshot.hasZones, backend.observation.roundTrip == nil else { return }
        self.observe(backend) { $0.roundTrip = connection?.roundTrip }
    }

    func observe(
        _ failure: BackendFailure,
        at backend: PerLoopBackendState,
        isAimed: Bool = false,
        waited: UInt64? = nil
    ) {
        self.observe(backend) { $0.record(failure, waited: waited, isAimed: isAimed) }
    }
}
