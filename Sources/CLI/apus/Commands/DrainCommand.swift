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

    @Argument(help: "The backend, as POOL/BACKEND.")
    var target: BackendArgument

    @Option(help: "Undrain automatically after this time, such as 1h.")
    var expires: DurationArgument?

    @Flag(help: "Keep the backend drained even if it temporarily leaves service discovery.")
    var keep = false

    @Flag(
        help: "Wait until the backend has nothing in flight on any node; exit with 1 if a member is unreachable."
    )
    var wait = false

    @Option(help: "Give up waiting after this time, such as 5m, and exit with 1; the backend stays drained.")
    var timeout: DurationArgument?

    func validate() throws {
        if timeout != nil, !wait { throw ValidationError("--timeout requires --wait") }
        if expires != nil, keep { throw ValidationError("--expires and --keep are mutually exclusive") }
    }

    func run() throws {
        let command = BackendOverrideCommand(
            pool: target.pool,
            backend: target.backend,
            change: .drain(true),
            expiresAfter: expires?.duration,
            survivesDiscoveryRemoval: keep
        )
        let response = try admin.withClient { try $0.send(command) }
        Console.print("\(target): draining")
        response.printOverrideExpiryNote()
        response.warnIfNotPersisted()
        if wait { try waitUntilIdle() } else { admin.warnOfUnreachableMembers() }
    }

    private func waitUntilIdle() throws {
        let start = ContinuousClock.now
        var drain = BackendDrainMonitor()
        var lastPrinted: BackendDrainProgress?
        var sessions = StickySessionCounter(target: target)
        while true {
            let unreachable = try admin.unreachableMembers(timeSinceOverride: ContinuousClock.now - start)
            let pools = try admin.withClient { try $0.pools() }
            let found = pools.first { $0.name == target.pool }?.backends.named(target.backend)
            let now = ContinuousClock.now - start
            switch drain.evaluatePoll(found, unreachable: unreachable, now: now) {
            case .idle:
                for line in unreachable.presumedGoneWarnings { Console.printError("apus: \(line)") }
                Console.print("\(target): nothing in flight")
                return
            case .unreachable(let reason):
                Console.printError("apus: \(target) has nothing in flight on the reachable nodes, but \(reason)")
                throw ExitStatus.failed
            case .ended(let reason):
                Console.printError("apus: \(target) \(reason)")
                throw ExitStatus.failed
            case .waiting(let inFlight):
                let progress = found.map { backend in
                    BackendDrainProgress(
                        backend,
                        stickySessionCount: backend.servesStickySessions ? sessions.sessionCount(admin, now: now) : nil
                    )
                }
                if let progress, progress.hasRemainingWork, lastPrinted == nil || Console.isTerminal,
                    progress != lastPrinted
                {
                    Console.print("\(target): \(progress.statusLine(now: Int(WallClock.unixMilliseconds / 1_000)))")
                    lastPrinted = progress
                }
                if let timeout, now >= timeout.duration {
                    Console.printError(
                        "apus: \(target) has \(inFlight) in flight after \(timeout.duration.configurationText)"
                    )
                    for line in unreachable.warnings { Console.printError("apus: \(line)") }
                    throw ExitStatus.failed
                }
            }
            usleep(BackendDrainMonitor.pollIntervalMicroseconds)
        }
    }
}

/// Periodically fetches a drained backend's cluster-wide number of sticky sessions.
private struct StickySessionCounter {
    private static let pollInterval = Duration.seconds(5)

    let target: BackendArgument
    private var cachedCount: Int?
    private var lastPolled: Duration?

    init(target: BackendArgument) { self.target = target }

    /// Returns the drained backend's number of sticky sessions, or nil if it is unknown.
    mutating func sessionCount(_ admin: AdminAddressOption, now: Duration) -> Int? {
        if let lastPolled, now - lastPolled < Self.pollInterval { return cachedCount }
        lastPolled = now
        let overview = try? admin.withClient { try $0.clusterOverview() }
        let pool = overview?.report.pools.first { $0.name == target.pool }
        cachedCount = pool?.backends.named(target.backend).map { $0.recentStickySessions?.estimate ?? 0 }
        return cachedCount
    }
}

/// `apus undrain`.
struct UndrainCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "undrain",
        abstract: "Resume sending traffic to a drained backend, on every node."
    )

    @OptionGroup var admin: AdminAddressOption

    @Argument(help: "The backend, as POOL/BACKEND.")
    var target: BackendArgument

    func run() throws {
        let command = BackendOverrideCommand(pool: target.pool, backend: target.backend, change: .drain(false))
        let response = try admin.withClient { try $0.send(command) }
        Console.print("\(target): not draining")
        response.warnIfNotPersisted()
        admin.warnOfUnreachableMembers()
    }
}
