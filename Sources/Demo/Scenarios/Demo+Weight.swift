import Control
import Statistics

extension Demo {
    /// Changes a backend's weight through the least busy node, and shows the resulting split on all nodes.
    func runWeightScenario(until due: ContinuousClock.Instant) throws {
        let kind = DemoBackendKind.steady
        let weight = kind.weight * 4
        guard let node = nodes.last else { return }
        let began = ContinuousClock.now
        let length = max(.zero, due - began)
        let first = requestsByNode()
        try keepRunning(until: began + length * 0.35)
        let before = RequestSplit(from: first, to: requestsByNode())
        let target = "\(DemoConfiguration.pool)/\(kind.rawValue)"
        try sendBackendCommand(.weight(weight), kind, at: node)
        let took = try waitForAllNodes { $0.weight == weight && $0.name == kind.rawValue }
        eventLog.log(
            "weight of \(target) \(kind.weight) -> \(weight) requested via \(node.name): "
                + DemoNumberFormat.outcome(took, "applied on all nodes")
        )
        let second = requestsByNode()
        try keepRunning(until: due - length * 0.1)
        let after = RequestSplit(from: second, to: requestsByNode())
        eventLog.log(
            "  \(kind.rawValue) now gets \(after.formatShare(of: kind, by: nodes.map(\.name))); "
                + "before \(before.formatShare(of: kind, by: nodes.map(\.name)))"
        )
        try sendBackendCommand(.weight(nil), kind, at: node)
        let undone = try waitForAllNodes { $0.weight == kind.weight && $0.name == kind.rawValue }
        eventLog.log("  back to \(kind.weight): \(DemoNumberFormat.outcome(undone, "applied on all nodes"))")
        try keepRunning(until: due)
    }

    /// The number of requests that each node has sent to each backend so far.
    private func requestsByNode() -> [[String: Int]] {
        nodes.map { node in
            Dictionary((node.backends() ?? []).map { ($0.name, $0.counts.requests) }, uniquingKeysWith: { $1 })
        }
    }

    /// Sends a backend command to a node.
    func sendBackendCommand(_ change: BackendCommand.Change, _ kind: DemoBackendKind, at node: DemoNode) throws {
        let command = BackendCommand(pool: DemoConfiguration.pool, backend: kind.rawValue, change: change)
        do {
            _ = try node.admin.send(command)
        } catch {
            throw DemoError.commandRejected(node.name, "\(error)")
        }
    }

    /// Waits until every node reports a matching backend, and returns the elapsed time.
    func waitForAllNodes(_ isAsWanted: (BackendReport) -> Bool) throws -> Duration? {
        try wait(atMost: .seconds(2)) {
            self.nodes.allSatisfy { ($0.backends() ?? []).contains(where: isAsWanted) }
        }
    }
}
