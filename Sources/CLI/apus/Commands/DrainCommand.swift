import ApusConfiguration
import ArgumentParser
import Base
import Control
import Glibc
import Statistics
import Terminal

/// `apus drain`: drains a backend on every node.
struct DrainCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "drain",
        abstract: "Stop sending new traffic to a backend, on every node.",
        discussion: "In-flight requests complete and connections stay open. Use apus undrain to revert."
    )

    @OptionGroup var admin: AdminAddressOption

    @Argument(help: BackendArgument.help)
    var target: BackendArgument

    @Option(help: "Undrain automatically after this time, such as 1h.")
    var expires: DurationArgument?

    @Flag(help: "Keep the backend drained even if it temporarily leaves service discovery.")
    var keep = false

    @OptionGroup var wait: WaitOptions<BackendIsIdle>

    @Option(help: "Drain nothing and exit with 1 if fewer than this many backends of a pool would remain up.")
    var minUp: Int?

    func validate() throws {
        if let minUp, minUp < 0 { throw ValidationError("--min-up must be 0 or more, got \(minUp)") }
        if expires != nil, keep { throw ValidationError("--expires and --keep are mutually exclusive") }
    }

    func run() throws {
        var command = BackendOverrideCommand(
            pool: target.pool,
            backend: target.backend,
            change: .drain(true),
            expiresAfter: expires?.duration,
            survivesDiscoveryRemoval: keep
        )
        command.minUp = minUp
        let targets: [BackendArgument] = try admin.apply(command) { target, response in
            if let up = response.upCount, let all = response.backendCount {
                Console.print("\(target): draining; \(up) of \(all) backends remain up")
                if up == 0 { Console.warnOfNoBackend(in: target.pool) }
            } else {
                Console.print("\(target): draining")
            }
            response.printOverrideExpiryNote()
            response.warnIfNotPersisted()
        }
        if wait.isRequested { try waitUntilIdle(targets) } else { admin.warnOfUnreachableMembers() }
    }

    private func waitUntilIdle(_ targets: [BackendArgument]) throws {
        let start = ContinuousClock.now
        var pending: [(monitor: BackendDrainMonitor, printer: DrainProgressPrinter)] = targets.map {
            (BackendDrainMonitor(), DrainProgressPrinter(target: $0))
        }
        while true {
            let unreachable = try admin.unreachableMembers(timeSinceOverride: ContinuousClock.now - start)
            let pools = try admin.withClient { try $0.pools() }
            let now = ContinuousClock.now - start
            pending = try pending.compactMap { drain in
                var (monitor, printer): (BackendDrainMonitor, DrainProgressPrinter) = drain
                let target: BackendArgument = printer.target
                let found = pools.first { $0.name == target.pool }?.backends.named(target.backend)
                let outcome: BackendDrainMonitor.Outcome = monitor.evaluatePoll(
                    found,
                    unreachable: unreachable,
                    now: now
                )
                if case .waiting = outcome, let found { printer.update(found, admin, now: now) }
                return try outcome.conclude(
                    target,
                    unreachable: unreachable,
                    timeout: wait.timeout?.duration,
                    elapsed: now
                )
                    ? nil : (monitor, printer)
            }
            if pending.isEmpty { return }
            usleep(BackendDrainMonitor.pollIntervalMicroseconds)
        }
    }
}

/// Prints what a drain is waiting for: once, or on a terminal after each change.
private struct DrainProgressPrinter {
    /// How often the cluster-wide number of sticky sessions is fetched.
    private static let pollInterval = Duration.seconds(5)

    let target: BackendArgument
    private var lastPrinted: BackendDrainProgress?
    private var cachedCount: Int?
    private var lastPolled: Duration?

    init(target: BackendArgument) { self.target = target }

    mutating func update(_ backend: BackendReport, _ admin: AdminAddressOption, now: Duration) {
        let sessions: Int? = backend.servesStickySessions ? sessionCount(admin, now: now) : nil
        let progress: BackendDrainProgress = BackendDrainProgress(backend, stickySessionCount: sessions)
        guard progress.hasRemainingWork, lastPrinted == nil || Console.isTerminal, progress != lastPrinted else {
            return
        }
        Console.print("\(target): \(progress.statusLine(now: Int(WallClock.unixMilliseconds / 1_000)))")
        lastPrinted = progress
    }

    /// Returns the drained backend's number of sticky sessions, or nil if it is unknown.
    private mutating func sessionCount(_ admin: AdminAddressOption, now: Duration) -> Int? {
        if let lastPolled, now - lastPolled < Self.pollInterval { return cachedCount }
        lastPolled = now
        let overview = try? admin.withClient { try $0.clusterOverview() }
        let pool = overview?.report.pools.first { $0.name == target.pool }
        cachedCount = pool?.backends.named(target.backend).map { $0.recentStickySessions?.estimate ?? 0 }
        return cachedCount
    }
}
