import Health
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

@Suite("Slow start shared between members", .sockets)
struct SharedRampTests {
    /// What the supervisor handed to the event loops.
    private final class Published {
        var count = 0
    }

    /// The supervisor of a pool with a ramp whose one backend others check.
    private func supervisor(_ published: Published) throws -> PoolSupervisor {
        let supervisor = try Sample.supervisor(
            #"backends: ["127.0.0.1:1"], health_check: {path: /health, interval: 1s}, slow_start: {window: 1h}"#,
            publish: { _ in published.count += 1 }
        )
        supervisor.healthCheckingMembers = ["a", "b", "c"]
        supervisor.start()
        return supervisor
    }

    private func hear(_ supervisor: PoolSupervisor, upFor: Duration?) -> Bool {
        let observation = BackendHealthConsensus.Observation(
            isUp: true,
            consecutiveResults: 9,
            age: .zero,
            upFor: upFor
        )
        return ["a", "b", "c"].map { supervisor.receive(observation, aboutBackend: 0, from: $0) }.contains(true)
    }

    @Test("a report can end a ramp without a state change")
    func ends() throws {
        let published = Published()
        let supervisor = try self.supervisor(published)
        defer { supervisor.stop() }
        #expect(self.hear(supervisor, upFor: .zero))
        supervisor.publishSnapshot()
        #expect(supervisor.slowStartFactor(ofBackend: 0, now: supervisor.now()) < 0.2)
        #expect(!supervisor.hasSlowStartChanged)
        #expect(!self.hear(supervisor, upFor: nil))
        #expect(supervisor.hasSlowStartChanged)
        let before = published.count
        supervisor.scheduleNextEvent()
        #expect(published.count == before + 1)
        #expect(supervisor.backends[0].slowStartBeganAt == nil && !supervisor.hasSlowStartChanged)
    }

    @Test("reports that differ only by network delay cause no new snapshots")
    func differs() throws {
        let supervisor = try self.supervisor(Published())
        defer { supervisor.stop() }
        #expect(self.hear(supervisor, upFor: .seconds(10)))
        supervisor.publishSnapshot()
        #expect(!self.hear(supervisor, upFor: .milliseconds(10_050)))
        #expect(!supervisor.hasSlowStartChanged)
        #expect(!self.hear(supervisor, upFor: .seconds(20)))
        #expect(supervisor.hasSlowStartChanged)
    }
}
