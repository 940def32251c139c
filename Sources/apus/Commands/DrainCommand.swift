import ApusConfiguration
import ArgumentParser
import Base
import Control
import Glibc
import Statistics
import Terminal

/// `apus drain`: no new work for a backend, on every node.
struct DrainCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "drain",
        abstract: "Give a backend no new work, on every node.",
        discussion: "It finishes what it is doing; connections are not cut. undrain takes it back."
    )

    @OptionGroup var admin: AdminOption

    @Argument(help: "The backend, as POOL/BACKEND.")
    var target: BackendTarget

    @Option(help: "Take it back after this time by itself, such as 1h.")
    var expires: DurationArgument?

    @Flag(help: "Keep it drained even when the list that it comes from leaves it out for a while.")
    var keep = false

    @Flag(
        help: "Wait until the backend has nothing in flight on any node; ends with 1 when a member could not be asked."
    )
    var wait = false

    @Option(help: "Give up waiting after this time, such as 5m, and end with 1; the backend stays drained.")
    var timeout: DurationArgument?

    func validate() throws {
        if timeout != nil, !wait { throw ValidationError("--timeout goes with --wait") }
        if expires != nil, keep { throw ValidationError("--expires and --keep exclude each other") }
    }

    func run() throws {
        let command = BackendCommand(
            pool: target.pool,
            backend: target.backend,
            change: .drain(true),
            expires: expires?.duration,
            isKept: keep
        )
        let answer = try admin.ask { try $0.send(command) }
        Console.print("\(target): draining")
        answer.tellEnd()
        answer.warnIfNotKept()
        if wait { try waitUntilIdle() } else { admin.warnOfUnheard() }
    }

    private func waitUntilIdle() throws {
        let start = ContinuousClock.now
        var drain = DrainWait()
        var told: DrainProgress?
        var sessions = SessionsOfMembers(target: target)
        while true {
            let unheard = try admin.unheard(since: ContinuousClock.now - start)
            let pools = try admin.ask { try $0.pools() }
            let found = pools.first { $0.name == target.pool }?.backends.named(target.backend)
            let now = ContinuousClock.now - start
            switch drain.saw(found, unheard: unheard, now: now) {
            case .idle:
                for line in unheard.warningOfOld { Console.printError("apus: \(line)") }
                Console.print("\(target): nothing in flight")
                return
            case .unheard(let reason):
                Console.printError("apus: \(target) has nothing in flight as far as is known, but \(reason)")
                throw ExitStatus.failed
            case .ended(let reason):
                Console.printError("apus: \(target) \(reason)")
                throw ExitStatus.failed
            case .waiting(let inFlight):
                let progress = found.map { backend in
                    DrainProgress(backend, sessions: backend.keepsSessions ? sessions.number(admin, now: now) : nil)
                }
                if let progress, progress.isWaiting, told == nil || Console.isTerminal, progress != told {
                    Console.print("\(target): \(progress.text(now: Int(WallClock.milliseconds / 1_000)))")
                    told = progress
                }
                if let timeout, now >= timeout.duration {
                    Console.printError("apus: \(target) has \(inFlight) in flight after \(timeout.duration.text)")
                    for line in unheard.warnings { Console.printError("apus: \(line)") }
                    throw ExitStatus.failed
                }
            }
            usleep(DrainWait.pollMicroseconds)
        }
    }
}

/// How many sessions a drained backend still has, by the reports of all members, which are asked for now and then.
private struct SessionsOfMembers {
    private static let pause = Duration.seconds(5)

    let target: BackendTarget
    private var number: Int?
    private var asked: Duration?

    init(target: BackendTarget) { self.target = target }

    /// nil where it is not known.
    mutating func number(_ admin: AdminOption, now: Duration) -> Int? {
        if let asked, now - asked < Self.pause { return number }
        asked = now
        let overview = try? admin.ask { try $0.cluster() }
        let pool = overview?.report.pools.first { $0.name == target.pool }
        number = pool?.backends.named(target.backend).map { $0.sessions?.number ?? 0 }
        return number
    }
}

/// `apus undrain`: takes a drain back.
struct UndrainCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "undrain",
        abstract: "Give a drained backend new work again, on every node."
    )

    @OptionGroup var admin: AdminOption

    @Argument(help: "The backend, as POOL/BACKEND.")
    var target: BackendTarget

    func run() throws {
        let command = BackendCommand(pool: target.pool, backend: target.backend, change: .drain(false))
        let answer = try admin.ask { try $0.send(command) }
        Console.print("\(target): not draining")
        answer.warnIfNotKept()
        admin.warnOfUnheard()
    }
}
