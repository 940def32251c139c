import Control
import Statistics

extension Demo {
    /// Kills the busiest node, shows how the others react, and restarts it.
    func runNodeKillScenario(until deadline: ContinuousClock.Instant) throws {
        let began = ContinuousClock.now
        let node = nodes[0]
        let others = Array(nodes.dropFirst())
        let inFlight = (node.fetchBackends() ?? []).reduce(0) { $0 + $1.inFlight.local }
        let cutBefore = loadGenerator?.latestResults.requestsLostToNodeKill ?? 0
        try sendLoadCommand(.kill(0))
        let killed = ContinuousClock.now
        node.kill()
        eventLog.log(
            "kill -9 \(node.name), which has \(Self.clientPercentagesByNode[0]) % of the clients and \(inFlight) requests in flight"
        )
        let watchers = others.map(\.name).joined(separator: " and ")
        if try waitForState(of: node, seenBy: others, atMost: .seconds(5), where: { $0 != .alive }) {
            let took = DemoNumberFormat.wholeMilliseconds(ContinuousClock.now - killed)
            eventLog.log("  \(watchers) suspect the node after \(took); its clients failed over to them")
        }
        if try waitForState(of: node, seenBy: others, atMost: .seconds(10), where: { $0 == .dead }) {
            eventLog.log(
                "  node declared dead after \(DemoNumberFormat.wholeMilliseconds(ContinuousClock.now - killed))"
            )
            logInFlightCounts(of: others)
        } else {
            eventLog.log("  the killed node was not declared dead within 10 s")
        }
        // Only requests in flight at the kill were lost. Later ones went to other nodes.
        let cut = (loadGenerator?.latestResults.requestsLostToNodeKill ?? 0) - cutBefore
        eventLog.log("  \(cut) in-flight requests were lost; later requests went to the surviving nodes")
        try keepRunning(until: began + max(.zero, deadline - began) * 0.75)
        try restart(node)
        try keepRunning(until: deadline)
    }

    private func restart(_ node: DemoNode) throws {
        let began = ContinuousClock.now
        try startClusterMember(node)
        try awaitReady(node)
        try sendLoadCommand(.restarted(0, port: node.port))
        let ready = DemoNumberFormat.wholeMilliseconds(ContinuousClock.now - began)
        let joined = try wait(atMost: .seconds(5)) { self.nodes.allSatisfy { self.seesAllMembersAlive($0) } }
        let took = DemoNumberFormat.wholeMilliseconds(ContinuousClock.now - began)
        let outcome = joined == nil ? "not yet seen by all nodes" : "rejoined after \(took)"
        eventLog.log("  \(node.name) started again: ready after \(ready), its clients are back; \(outcome)")
    }

    private func waitForState(
        of node: DemoNode,
        seenBy observers: [DemoNode],
        atMost limit: Duration,
        where predicate: (MemberReport.State) -> Bool
    ) throws -> Bool {
        let began = ContinuousClock.now
        while ContinuousClock.now - began < limit {
            let agree = observers.allSatisfy { other in
                other.fetchMembers().contains { $0.name == node.name && predicate($0.state) }
            }
            if agree { return true }
            try keepRunning(until: .now + .milliseconds(10))
        }
        return false
    }

    /// Shows that the dead node's load is no longer counted: the cluster total equals the survivors' local counts.
    private func logInFlightCounts(of reportingNodes: [DemoNode]) {
        let reports = reportingNodes.map { $0.fetchBackends() ?? [] }
        let own = reports.map { $0.reduce(0) { $0 + $1.inFlight.local } }
        let counted = reports.map { $0.reduce(0) { $0 + $1.inFlight.cluster } }
        let text = zip(reportingNodes, counted).map { "\($0.name) counts \($1)" }.joined(separator: ", ")
        let sum = own.reduce(0, +)
        eventLog.log("  cluster-wide in-flight count excludes the dead node: \(text); actual total \(sum)")
    }
}
