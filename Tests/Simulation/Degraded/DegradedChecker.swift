import Base
import Health

@testable import ApusConfiguration
@testable import Backends

/// Runs one node's health checks of one backend on a virtual clock, in place of the checker that opens sockets.
final class DegradedChecker {
    /// Sends a check, and reports whether it passed unless it never ends.
    typealias Send = (@escaping (Bool) -> Void) -> Void

    private let (supervisor, index): (PoolSupervisor, Int)
    private let (clock, send, report): (SimulatedClock, Send, () -> Void)
    private var machine: HealthCheckStateMachine
    private var random: FastRandomGenerator

    @discardableResult
    init?(
        of index: Int,
        in supervisor: PoolSupervisor,
        clock: SimulatedClock,
        seed: UInt64,
        send: @escaping Send,
        report: @escaping () -> Void
    ) {
        guard let check = supervisor.sharedPool.configuration.healthCheck else { return nil }
        (self.supervisor, self.index, self.clock, self.send, self.report) = (supervisor, index, clock, send, report)
        random = FastRandomGenerator(seed: seed)
        machine = HealthCheckStateMachine(
            kind: .exchange,
            schedule: HealthCheckSchedule(interval: check.interval),
            timeout: check.timeout,
            history: .init(healthyThreshold: check.healthyThreshold, unhealthyThreshold: check.unhealthyThreshold)
        )
        // With up to three nodes, each checks all backends, so the supervisor never replaces the stopped checker.
        precondition(supervisor.healthCheckingMembers.count <= 3)
        supervisor.backends[index].checker?.stop()
        perform(machine.start(using: &random))
    }

    private func perform(_ action: HealthCheckStateMachine.Action) {
        switch action {
        case .none, .abandon: break
        case .schedule(let delay): clock.after(delay / .seconds(1)) { [self] in perform(machine.startDueCheck()) }
        case .connect(let id, let timeout):
            clock.after(timeout / .seconds(1)) { [self] in perform(machine.timedOut(checkID: id, using: &random)) }
            perform(machine.handleConnected(checkID: id, using: &random))
        case .sendRequest(let id):
            send { [self] in perform(machine.receivedResponse(checkID: id, isExpected: $0, using: &random)) }
        case .conclude(let outcome):
            let now = supervisor.now()
            supervisor.backends[index].healthCheckEnded(
                timeoutPhase: outcome.failure == .timeout ? .response : nil,
                now: now
            )
            supervisor.applyCheckHistory(machine.history, ofBackend: index, reason: "check failed")
            supervisor.updateLastResortUsability(ofBackend: index)
            report()
            perform(.schedule(after: outcome.nextCheckDelay))
        }
    }
}
