import Statistics

extension Demo {
    /// Lets a backend fail requests while it passes its health checks, and shows how its share of the traffic falls.
    func runSickScenario(until deadline: ContinuousClock.Instant) throws {
        let kind: DemoBackendKind = .flaky
        setBackendMode(.reliable)
        _ = try waitForAllNodes { $0.state == .up && $0.name == kind.rawValue }
        let third: Duration = max(.seconds(1), (deadline - .now) / 3)
        let before: String = try measureShare(of: kind, until: .now + third)
        setBackendMode(.sick)
        eventLog.log("\(kind.rawValue) now fails every third request, but passes its health checks")
        eventLog.log("  the nodes retry these requests on other backends")
        try keepRunning(until: .now + third)
        let after: String = try measureShare(of: kind, until: .now + third)
        eventLog.log("  it now gets \(after); before \(before)")
        setBackendMode(.normal)
    }
}
