import Control
import Statistics
import TestTraits
import Testing

@testable import apus

@Suite("Waiting for a drained backend", .sockets)
struct BackendDrainMonitorTests {
    private func backend(_ state: BackendReport.State, local: Int = 0, cluster: Int) -> BackendReport {
        var backend = BackendReport()
        (backend.name, backend.state, backend.inFlight) = ("one", state, .init(local: local, cluster: cluster))
        return backend
    }

    @Test("the whole cluster's count must stay zero for a while")
    func settles() {
        var wait = BackendDrainMonitor()
        #expect(wait.evaluatePoll(backend(.draining, cluster: 3), now: .zero) == .waiting(inFlight: 3))
        #expect(wait.evaluatePoll(backend(.draining, cluster: 0), now: .seconds(1)) == .waiting(inFlight: 0))
        #expect(wait.evaluatePoll(backend(.draining, cluster: 0), now: .seconds(1.9)) == .waiting(inFlight: 0))
        // A node learned of the drain late.
        #expect(wait.evaluatePoll(backend(.draining, cluster: 1), now: .seconds(1.95)) == .waiting(inFlight: 1))
        #expect(wait.evaluatePoll(backend(.draining, cluster: 0), now: .seconds(2)) == .waiting(inFlight: 0))
        #expect(wait.evaluatePoll(backend(.draining, cluster: 0), now: .seconds(2.9)) == .waiting(inFlight: 0))
        #expect(wait.evaluatePoll(backend(.draining, cluster: 0), now: .seconds(3)) == .idle)
    }

    @Test("the local count applies even if the cluster count is zero")
    func localCount() {
        var wait = BackendDrainMonitor()
        #expect(wait.evaluatePoll(backend(.draining, local: 2, cluster: 0), now: .zero) == .waiting(inFlight: 2))
        #expect(wait.evaluatePoll(backend(.draining, local: 2, cluster: 0), now: .seconds(9)) == .waiting(inFlight: 2))
    }

    @Test("a backend with sticky sessions is never idle")
    func sessions() {
        var wait = BackendDrainMonitor()
        var kept = backend(.draining, cluster: 0)
        kept.servesStickySessions = true
        #expect(wait.evaluatePoll(kept, now: .zero) == .waiting(inFlight: 0))
        #expect(wait.evaluatePoll(kept, now: .seconds(9)) == .waiting(inFlight: 0))
        kept.servesStickySessions = false
        #expect(wait.evaluatePoll(kept, now: .seconds(10)) == .waiting(inFlight: 0))
        #expect(wait.evaluatePoll(kept, now: .seconds(11)) == .idle)
    }

    @Test("an unreachable or suspected member prevents success")
    func unreachableMember() {
        let gone = UnreachableMembers([.fixture("a", isOwn: true), .fixture("z", .dead, gone: 5)], .fixture())
        let suspected = UnreachableMembers([.fixture("a", isOwn: true), .fixture("z", .suspect)], .fixture())
        let whole = UnreachableMembers([.fixture("a", isOwn: true), .fixture("z")], .fixture())
        var wait = BackendDrainMonitor()
        let idle = backend(.draining, cluster: 0)
        #expect(wait.evaluatePoll(idle, unreachable: whole, now: .zero) == .waiting(inFlight: 0))
        // The member dies while the command waits.
        #expect(wait.evaluatePoll(idle, unreachable: suspected, now: .seconds(1)) == .waiting(inFlight: 0))
        #expect(wait.evaluatePoll(idle, unreachable: suspected, now: .seconds(5)) == .waiting(inFlight: 0))
        #expect(wait.evaluatePoll(idle, unreachable: gone, now: .seconds(6)) == .waiting(inFlight: 0))
        #expect(
            wait.evaluatePoll(idle, unreachable: gone, now: .seconds(7)) == .unreachable(gone.drainFailureReason ?? "")
        )
        // The member returns, and has yet to learn of the drain.
        #expect(wait.evaluatePoll(idle, unreachable: whole, now: .seconds(8)) == .waiting(inFlight: 0))
        #expect(wait.evaluatePoll(idle, unreachable: whole, now: .seconds(10)) == .waiting(inFlight: 0))
        #expect(wait.evaluatePoll(idle, unreachable: whole, now: .seconds(11)) == .idle)
    }

    @Test("waiting ends if the backend is removed or undrained")
    func ends() {
        var wait = BackendDrainMonitor()
        #expect(wait.evaluatePoll(nil, now: .zero) == .ended("is no longer in the configuration"))
        #expect(wait.evaluatePoll(backend(.up, cluster: 0), now: .zero) == .ended("is no longer draining"))
    }
}
