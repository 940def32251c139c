import Control
import Statistics

extension Demo {
    /// Changes a backend's weight through the least busy node, and shows the resulting split on all nodes.
    func runWeightScenario(until deadline: ContinuousClock.Instant) throws {
        let kind = DemoBackendKind.steady
        let weight = kind.weight * 4
        guard let node = nodes.last else { return }
        let began = ContinuousClock.now
        let length = max(.zero, deadline - began)
        let before: String = try measureShare(of: kind, until: began + length * 0.35)
        let target = "\(DemoNodeConfiguration.poolName)/\(kind.rawValue)"
        try sendBackendCommand(.weight(weight), kind, at: node)
        let took = try waitForAllNodes { $0.weight == weight && $0.name == kind.rawValue }
        eventLog.log(
            "weight of \(target) \(kind.weight) -> \(weight) requested via \(node.name): "
                + DemoNumberFormat.describeOutcome(elapsed: took, "applied on all nodes")
        )
        let after: String = try measureShare(of: kind, until: deadline - length * 0.1)
        eventLog.log("  \(kind.rawValue) now gets \(after); before \(before)")
        try sendBackendCommand(.weight(nil), kind, at: node)
        let undone = try waitForAllNodes { $0.weight == kind.weight && $0.name == kind.rawValue }
        eventLog.log(
            "  weight reset to \(kind.weight): \(DemoNumberFormat.describeOutcome(elapsed: undone, "applied on all nodes"))"
        )
        try keepRunning(until: deadline)
    }

    /// Describes a backend's share of the requests that each node sends from now until a deadline.
    func measureShare(of kind: DemoBackendKind, until deadline: ContinuousClock.Instant) throws -> String {
        let first: [[String: Int]] = requestCountsByNodeAndBackend()
        try keepRunning(until: deadline)
        return RequestCountsByNodeAndBackend(from: first, to: requestCountsByNodeAndBackend())
            .formatRequestShare(of: kind, nodeNames: nodes.map(\.name))
    }

    /// The number of requests that each node has sent to each backend so far.
    private func requestCountsByNodeAndBackend() -> [[String: Int]] {
        nodes.map { node in
            Dictionary((node.fetchBackends() ?? []).map { ($0.name, $0.counts.requests) }, uniquingKeysWith: { $1 })
        }
    }

    /// Sends a backend command to a node.
    func sendBackendCommand(_ change: BackendOverrideCommand.Change, _ kind: DemoBackendKind, at node: DemoNode) throws
    {
        let command = BackendOverrideCommand(
            pool: DemoNodeConfiguration.poolName,
            backend: kind.rawValue,
            change: change
        )
        do {
            _ = try node.adminClient.send(command)
        } catch {
            throw DemoError.commandRejected(node.name, "\(error)")
        }
    }

    /// Waits until every node reports a matching backend, and returns the elapsed time.
    func waitForAllNodes(toReportBackend predicate: (BackendReport) -> Bool) throws -> Duration? {
        try wait(atMost: .seconds(15)) {
            self.nodes.allSatisfy { ($0.fetchBackends() ?? []).contains(where: predicate) }
        }
    }
}
