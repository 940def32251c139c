import Glibc
import Statistics

extension Demo {
    /// Switches the demo backends to `mode`, and starts as many standalone nodes as the cluster has, for comparison.
    func startStandaloneNodes(backendMode mode: DemoBackendMode) throws {
        setBackendMode(mode)
        standaloneNodes = (1...nodes.count).map { DemoNode(name: "lone-\($0)", files: demoDirectory) }
        for node in standaloneNodes { try node.start(backendPorts, cluster: nil) }
        for node in standaloneNodes { try awaitReady(node) }
        // Wait until every node sees all backends as healthy, or the clustered and standalone runs would not be comparable.
        _ = try wait(atMost: .seconds(4)) {
            (self.nodes + self.standaloneNodes).allSatisfy { ($0.fetchBackends() ?? []).allSatisfy { $0.state == .up } }
        }
    }

    /// Sends new requests to the standalone nodes.
    func switchTrafficToStandaloneNodes() throws {
        isSendingTrafficToCluster = false
        try sendLoadCommand(.ports(standaloneNodes.map(\.port)))
    }

    /// Restores the normal backends and traffic, and stops the standalone nodes.
    func switchTrafficBackToCluster() throws {
        let wasIdle = try sendLoadCommand(.ports(nodes.map(\.port))).isIdle
        isSendingTrafficToCluster = true
        setBackendMode(.normal)
        try sendLoadCommand(.rate(Self.requestsPerSecond))
        // Let requests to the standalone nodes complete first.
        if !wasIdle { try keepRunning(until: .now + .seconds(1)) }
        for node in standaloneNodes {
            guard let process = node.process else { continue }
            process.send(signal: SIGTERM)
            guard process.waitForExit(until: .now + .seconds(10)) == .exited(0) else {
                throw DemoError.uncleanExit([node.name], log: demoDirectory.readLog(of: node.name))
            }
        }
        standaloneNodes = []
    }

    func setBackendMode(_ mode: DemoBackendMode) {
        backendMode = mode
        for backend in backends { _ = backend.process.writeLine(mode.rawValue) }
    }
}
