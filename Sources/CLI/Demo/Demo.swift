import Base
import Control
import Glibc
import Terminal

/// Runs the demo: starts its processes, plays the scenarios and shuts down in order.
package final class Demo {
    /// The percentage of the simulated clients that connect to each demo node.
    static let clientPercentagesByNode = [80, 15, 5]
    /// The total request rate, which three of the four backends can sustain.
    static let requestsPerSecond = 200

    let script: DemoScript
    let demoDirectory: DemoDirectory
    let clusterKeyPath: String
    var backends: [DemoBackend] = []
    var backendMode = DemoBackendMode.normal
    var nodes: [DemoNode]
    /// The unclustered nodes that run while the demo compares them with the cluster.
    var standaloneNodes: [DemoNode] = []
    /// Whether traffic goes to the cluster instead of the standalone nodes.
    var isSendingTrafficToCluster = true
    var loadGenerator: DemoLoadGenerator?
    var eventLog: DemoEventLog
    var screen: DemoScreen?
    var imbalanceMeter: LoadImbalanceMeter?
    var balancingComparison: BalancingComparison?
    var connectionLimitComparison: ConnectionLimitComparison?
    var startTime = ContinuousClock.now

    /// The backends to put in the nodes' configurations.
    var backendPorts: [(kind: DemoBackendKind, port: Int)] { backends.map { ($0.kind, $0.port) } }
    /// The dashboard URL of the node that is never killed.
    var dashboardURL: String { nodes.last?.dashboardURL ?? "" }
    var nodesReceivingTraffic: [DemoNode] { isSendingTrafficToCluster ? nodes : standaloneNodes }

    /// Runs the demo for a given time, or until it is interrupted.
    ///
    /// Its child processes are subcommands of this executable: `demo-backend`, `demo-load` and `demo-node`.
    ///
    /// - Parameters:
    ///   - seconds: The total duration, or nil for no limit.
    ///   - clusterKey: The cluster key, in key file format.
    /// - Throws: If no traffic flowed or a process failed.
    package static func run(seconds: Int?, clusterKey: String) throws {
        InterruptSignal.install()
        try OpenFileLimit.raiseIfNeeded()
        guard let directory = PrivateTemporaryDirectory() else { throw DemoError.noDirectory(errno) }
        let files = DemoDirectory(directory: directory.path)
        try Demo(script: DemoScript(seconds: seconds), files: files, clusterKey: clusterKey).run()
    }

    private init(script: DemoScript, files: DemoDirectory, clusterKey: String) throws(DemoError) {
        self.script = script
        self.demoDirectory = files
        clusterKeyPath = try files.write(clusterKey + "\n", toFileNamed: "cluster.key")
        nodes = (1...Self.clientPercentagesByNode.count).map { DemoNode(name: "node-\($0)", files: files) }
        eventLog = DemoEventLog(startTime: .now, printsImmediately: true)
    }

    /// Runs until the script ends or a signal arrives.
    ///
    /// Throws ``DemoError`` if no traffic flowed or a process failed.
    private func run() throws {
        do {
            try startProcesses()
            do {
                try runScenarios()
            } catch is DemoInterrupted {
                eventLog.log("interrupted: shutting down")
            }
            try shutDown()
        } catch {
            screen?.restoreTerminal()
            abortProcesses()
            if error is DemoInterrupted { throw DemoError.interrupted }
            throw error
        }
    }

    // MARK: Starting

    private func startProcesses() throws {
        Console.print("starting \(DemoBackendKind.allCases.count) backends and \(nodes.count) nodes")
        backends = try DemoBackendKind.allCases.map { kind in
            try DemoBackend(kind: kind, log: demoDirectory.logFile(of: kind.rawValue))
        }
        for backend in backends {
            guard try wait(atMost: .seconds(10), until: { backend.port > 0 }) != nil else {
                throw DemoError.notStarted(backend.kind.rawValue, log: demoDirectory.readLog(of: backend.kind.rawValue))
            }
        }
        // Start the first node last, so that no other node uses it as a gossip seed: its port changes when the demo
        // kills and restarts it.
        for node in nodes.reversed() { try startClusterMember(node) }
        for node in nodes { try awaitReady(node) }
        guard try wait(atMost: .seconds(10), until: { self.nodes.allSatisfy { self.seesAllMembersAlive($0) } }) != nil
        else {
            throw DemoError.notStarted("the cluster", log: nodes.map { demoDirectory.readLog(of: $0.name) }.joined())
        }
        Console.print("cluster dashboard: \(dashboardURL)")
        let load = try DemoLoadGenerator(
            shares: Self.clientPercentagesByNode,
            directory: demoDirectory.directory,
            log: demoDirectory.logFile(of: "load")
        )
        self.loadGenerator = load
        try sendLoadCommand(.ports(nodes.map(\.port)))
        startTime = .now
        let isLive = Console.isTerminal
        eventLog = DemoEventLog(startTime: startTime, printsImmediately: !isLive)
        if isLive { screen = DemoScreen() }
        try sendLoadCommand(.rate(Self.requestsPerSecond))
    }

    /// Starts a node that joins the running ones, and waits until it is gossiping.
    func startClusterMember(_ node: DemoNode) throws {
        let seeds = nodes.filter { $0 !== node && $0.process != nil }.compactMap(\.gossipAddress)
        try node.start(backendPorts, cluster: .init(keyFile: clusterKeyPath, seeds: seeds))
        guard try wait(atMost: .seconds(15), until: { node.isGossiping() }) != nil else {
            throw DemoError.notStarted(node.name, log: demoDirectory.readLog(of: node.name))
        }
    }

    func awaitReady(_ node: DemoNode) throws {
        guard try wait(atMost: .seconds(15), until: { node.isReady() }) != nil else {
            throw DemoError.notStarted(node.name, log: demoDirectory.readLog(of: node.name))
        }
    }

    /// Whether a node considers all members alive.
    func seesAllMembersAlive(_ node: DemoNode) -> Bool {
        node.fetchMembers().count { $0.state == .alive } == nodes.count
    }

    // MARK: Playing

    private func runScenarios() throws {
        eventLog.log(
            "clients send \(Self.requestsPerSecond) requests a second, \(Self.clientPercentagesByNodeText) of them to \(Self.nodeNamesText)"
        )
        if !script.omittedScenarios.isEmpty {
            let titles = script.omittedScenarios.map(\.title).joined(separator: "; ")
            eventLog.log("skipped because --seconds is too short: \(titles)")
        }
        var due = startTime + script.warmUpDuration
        try keepRunning(until: due)
        repeat {
            for slot in script.steps {
                due += slot.length
                switch slot.scenario {
                case .sick: try runSickScenario(until: due)
                case .weight: try runWeightScenario(until: due)
                case .drain: try runDrainScenario(until: due)
                case .kill: try runNodeKillScenario(until: due)
                case .limits: try runLimitsScenario(until: due)
                case .comparison: try runComparisonScenario(until: due)
                }
                // If the node kill scenario, or any scenario of an endless demo, ran late, shift the schedule so that
                // the next one gets its full time.
                if slot.scenario == .kill || script.repeats { due = max(due, .now) }
            }
        } while script.repeats
    }

    static var clientPercentagesByNodeText: String {
        clientPercentagesByNode.map { "\($0)" }.joined(separator: "/") + " %"
    }
    private static var nodeNamesText: String {
        (1...clientPercentagesByNode.count).map { "node-\($0)" }.joined(separator: "/")
    }

    // MARK: Shutdown

    /// Stops the load generator, the nodes and the backends in that order, so that shutdown aborts no request.
    private func shutDown() throws {
        screen?.restoreTerminal()
        let elapsed = ContinuousClock.now - startTime
        var failed: [ChildProcess] = []
        func expectCleanExit(_ process: ChildProcess, within limit: Duration) {
            if process.waitForExit(until: .now + limit) != .exited(0) { failed.append(process) }
        }
        if let loadGenerator {
            loadGenerator.send(.end)
            expectCleanExit(loadGenerator.process, within: .seconds(12))
            loadGenerator.readToEnd()
        }
        for node in nodes + standaloneNodes { node.process?.send(signal: SIGTERM) }
        for node in nodes + standaloneNodes {
            guard let process = node.process else { continue }
            // A node that is still starting has no SIGTERM handler yet.
            if !node.isServing, process.waitForExit(until: .now + .seconds(15)) == .killed(signal: SIGTERM) { continue }
            expectCleanExit(process, within: .seconds(15))
        }
        for backend in backends { backend.process.closeInput() }
        for backend in backends { expectCleanExit(backend.process, within: .seconds(5)) }
        for backend in backends { backend.readToEnd() }
        if screen != nil { for line in eventLog.lines { Console.print(line) } }
        let report = loadGenerator?.latestResults ?? LoadGeneratorResults()
        let summary = DemoSummary(
            loadResults: report,
            backends: backends.map { ($0.kind, $0.latestReport) },
            balancingComparison: balancingComparison,
            connectionLimitComparison: connectionLimitComparison,
            omittedScenarios: script.omittedScenarios,
            elapsed: elapsed
        )
        for line in summary.lines { Console.print(line) }
        if !failed.isEmpty {
            throw DemoError.uncleanExit(
                failed.map(\.name),
                log: failed.map { demoDirectory.readLog(of: $0.name) }.joined()
            )
        }
        guard report.responseCount > report.responsesByStatusClass[4] else { throw DemoError.noTraffic }
    }

    /// Stops all processes immediately after a failure.
    private func abortProcesses() {
        loadGenerator?.send(.end)
        loadGenerator?.process.closeInput()
        let others = (nodes + standaloneNodes).compactMap(\.process) + backends.map(\.process)
        for process in others { process.closeInput() }
        let deadline = ContinuousClock.now + .seconds(3)
        for process in others + [loadGenerator?.process].compactMap({ $0 }) { _ = process.waitForExit(until: deadline) }
    }
}

/// Thrown when a signal interrupts the demo.
struct DemoInterrupted: Error {}
