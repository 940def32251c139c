import Control
import Statistics

extension Demo {
    /// Drains a backend through one node and undrains it through another.
    func runDrainScenario(until deadline: ContinuousClock.Instant) throws {
        let kind = DemoBackendKind.slow
        let (drainer, undrainer) = (nodes[1], nodes[0])
        let began = ContinuousClock.now
        let target = "\(DemoNodeConfiguration.poolName)/\(kind.rawValue)"
        let inFlight = inFlightCount(atBackend: kind)
        try sendBackendCommand(.drain(true), kind, at: drainer)
        let took = try waitForAllNodes { $0.state == .draining && $0.name == kind.rawValue }
        eventLog.log(
            "drain of \(target) requested via \(drainer.name), \(inFlight) requests in flight: "
                + DemoNumberFormat.describeOutcome(elapsed: took, "applied on all nodes")
        )
        let idle = try wait(atMost: .seconds(5)) { self.inFlightCount(atBackend: kind) == 0 }
        if idle == nil {
            eventLog.log("  the backend still has requests in flight")
        } else {
            let took = DemoNumberFormat.wholeMilliseconds(ContinuousClock.now - began)
            eventLog.log("  backend drained after \(took); no request was aborted")
        }
        try keepRunning(until: deadline - max(.zero, deadline - began) * 0.3)
        try sendBackendCommand(.drain(false), kind, at: undrainer)
        let undone = try waitForAllNodes { $0.state == .up && $0.name == kind.rawValue }
        eventLog.log(
            "  undrain requested via \(undrainer.name): \(DemoNumberFormat.describeOutcome(elapsed: undone, "applied on all nodes"))"
        )
        try keepRunning(until: deadline)
    }

    /// The sum of all nodes' local in-flight counts for a backend.
    private func inFlightCount(atBackend kind: DemoBackendKind) -> Int {
        nodes.reduce(0) { sum, node in
            sum + ((node.fetchBackends() ?? []).first { $0.name == kind.rawValue }?.inFlight.local ?? 0)
        }
    }
}
