import Glibc
import Terminal

extension Demo {
    /// How often the demo reads its child processes' output while it waits.
    private static let pollInterval = Duration.milliseconds(5)
    /// How long the screen is not redrawn after the demo starts a timed wait, since drawing would distort short measurements.
    private static let redrawPauseAtStartOfWait = Duration.milliseconds(500)

    /// Waits for a condition while processing child output.
    ///
    /// Returns the elapsed time, or nil on timeout.
    func wait(atMost limit: Duration, until condition: () throws -> Bool) throws -> Duration? {
        let began = ContinuousClock.now
        while true {
            if try condition() { return ContinuousClock.now - began }
            guard ContinuousClock.now - began < limit else { return nil }
            try readChildOutput(timeout: Self.pollInterval)
            // Drawing queries all nodes and takes a few milliseconds, which would distort short measurements.
            if ContinuousClock.now - began > Self.redrawPauseAtStartOfWait { draw() }
        }
    }

    /// Processes child output until a deadline, redrawing if there is a screen.
    func keepRunning(until moment: ContinuousClock.Instant) throws {
        repeat {
            try readChildOutput(timeout: min(Self.pollInterval * 4, max(.zero, moment - ContinuousClock.now)))
            draw()
        } while ContinuousClock.now < moment
    }

    /// Sends a command to the load generator and returns the load results that it prints as acknowledgement.
    @discardableResult
    func sendLoadCommand(_ command: LoadGeneratorCommand) throws -> LoadGeneratorResults {
        guard let loadGenerator else { throw DemoError.noTraffic }
        loadGenerator.send(command)
        var response: LoadGeneratorResults?
        _ = try wait(atMost: .seconds(15)) {
            response = loadGenerator.takeResponse()
            return response != nil
        }
        guard let response else { throw DemoError.unresponsive(loadGenerator.process.name) }
        return response
    }

    /// Reads child output for a while.
    ///
    /// Throws if a child exited or the demo was interrupted.
    private func readChildOutput(timeout: Duration) throws {
        guard !InterruptSignal.isRequested, !Console.isOutputPipeBroken else { throw DemoInterrupted() }
        let reporters = backends.map(\.process) + (loadGenerator.map { [$0.process] } ?? [])
        var entries = reporters.map { pollfd(fd: $0.stdoutDescriptor, events: Int16(POLLIN), revents: 0) }
        let milliseconds = Int32(clamping: Int(timeout / .milliseconds(1)))
        poll(&entries, nfds_t(entries.count), milliseconds)
        for (index, backend) in backends.enumerated() {
            let samples = backend.readInFlightSamples()
            imbalanceMeter?.add(samples, backendIndex: index)
        }
        loadGenerator?.readAvailableOutput()
        let all = reporters + (nodes + standaloneNodes).compactMap(\.process)
        if let ended = all.first(where: { $0.termination != nil }) {
            // Ctrl-C may have ended the child first, so report an interruption instead of a child failure.
            guard !InterruptSignal.isRequested, !Console.isOutputPipeBroken else { throw DemoInterrupted() }
            throw DemoError.exitedEarly(ended.name, log: demoDirectory.readLog(of: ended.name))
        }
    }

    /// Redraws the screen, throttled to a readable rate.
    func draw() {
        guard let screen, let loadGenerator, screen.isRedrawDue else { return }
        let nodes = nodesReceivingTraffic
        let reports = nodes.map { $0.fetchBackends() }
        let observer = nodes.first(where: \.isServing)
        screen.draw(
            DemoView.Snapshot(
                time: .now,
                dashboardURL: dashboardURL,
                nodes: nodes.map(\.name),
                observingNodeName: observer?.name ?? "-",
                members: observer?.fetchMembers() ?? [],
                backendReportsByNode: reports,
                backends: backends.map { ($0.kind, $0.latestReport) },
                load: loadGenerator.latestResults,
                backendMode: backendMode
            ),
            elapsed: .now - startTime,
            events: eventLog.lines
        )
    }
}
