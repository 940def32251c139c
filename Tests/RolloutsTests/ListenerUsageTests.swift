import Testing

@testable import Rollouts

@Suite struct ListenerUsageTests {
    private func listener(_ address: String, _ count: Int) -> ListenerUsage {
        var listener = ListenerUsage()
        (listener.address, listener.count) = (address, count)
        return listener
    }

    @Test(
        "a busy listener is lost unless its clients still arrive",
        arguments: [
            (100, "0.0.0.0:81", 0, false), (100, "[::]:81", 5, false), (100, "127.0.0.1:81", 0, true),
            (100, "0.0.0.0:82", 5, true), (3, "0.0.0.0:82", 0, false),
        ]
    )
    func lost(recent: Int, address: String, count: Int, isLost: Bool) {
        var status = RolloutNodeStatus()
        status.baselineMetrics.listeners = ListenerUsage.difference(
            from: [listener("0.0.0.0:81", 500)],
            to: [listener("0.0.0.0:81", 500 + recent)]
        )
        status.currentMetrics.listeners = [listener(address, count)]
        let analysis = CanaryAnalysis(watching: ["a"], ["a": status], for: 1_000, now: 0)
        #expect(
            analysis.evaluate(isObservationOver: true, isFinalEvaluation: false, flags: []).findings.count
                == (isLost ? 1 : 0)
        )
        #expect(
            analysis.evaluate(isObservationOver: true, isFinalEvaluation: false, flags: .allowsResponseChange).findings
                == []
        )
    }

    @Test func longConnectionMakesAListenerBusy() {
        var database = listener("0.0.0.0:5432", 0)
        database.openConnections = 1
        #expect(ListenerUsage.lost(from: [database], to: []) == [database])
    }
}
