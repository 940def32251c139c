import Health
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends

@Suite("Snapshots of a pool whose backends change", .sockets)
struct SnapshotTests {
    private final class Published {
        var snapshots: [PoolSnapshot] = []
    }

    private let published = Published()

    private func supervisor(backends count: Int) throws -> PoolSupervisor {
        let list = (1...count).map { "\"127.0.0.1:\($0)\"" }.joined(separator: ", ")
        let supervisor = try Sample.supervisor(
            "backends: [\(list)], health_check: {path: /health, interval: 1h}",
            publish: { [published] in published.snapshots.append($0) }
        )
        supervisor.start()
        self.published.snapshots = []
        return supervisor
    }

    private func found(_ isUp: Bool, _ backend: Int, _ supervisor: PoolSupervisor) {
        var history = HealthCheckHistory(healthyThreshold: 1, unhealthyThreshold: 1)
        _ = history.record(isSuccess: isUp)
        supervisor.applyCheckHistory(history, ofBackend: backend, reason: "status 503")
    }

    @Test("changes in one event loop iteration share a snapshot")
    func together() throws {
        let supervisor = try self.supervisor(backends: 9)
        defer { supervisor.stop() }
        for backend in 0..<9 { self.found(backend != 4, backend, supervisor) }
        #expect(self.published.snapshots.isEmpty)
        supervisor.runPendingTasks()
        #expect(self.published.snapshots.map(\.isUsableByBackend) == [(0..<9).map { $0 != 4 }])
        supervisor.advanceTime(by: .seconds(1))
        #expect(self.published.snapshots.count == 1)
    }

    @Test("a large pool batches backends that come up but not one that goes down")
    func urgent() throws {
        let supervisor = try self.supervisor(backends: 1_000)
        defer { supervisor.stop() }
        // The first backend is urgent, since requests are waiting for it.
        self.found(true, 0, supervisor)
        supervisor.runPendingTasks()
        #expect(self.published.snapshots.last?.isUsableByBackend.count(where: \.self) == 1)
        for backend in 1..<500 {
            self.found(true, backend, supervisor)
            supervisor.runPendingTasks()
        }
        #expect(self.published.snapshots.count == 1)
        self.found(false, 0, supervisor)
        supervisor.runPendingTasks()
        #expect(self.published.snapshots.count == 2 && self.published.snapshots[1].isUsableByBackend.first == false)
        #expect(self.published.snapshots[1].isUsableByBackend.count(where: \.self) == 499)
        self.found(true, 500, supervisor)
        supervisor.advanceTime(by: .seconds(10))
        #expect(self.published.snapshots.count == 3 && self.published.snapshots[2].isUsableByBackend[500])
    }
}
