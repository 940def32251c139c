import ApusConfiguration
import Base
import Control
import Glibc
import Statistics
import Terminal

/// Waits until backends are up on all members, or until removed ones have finished their requests.
struct BackendWait {
    /// The default time that a backend has to come up.
    private static let defaultUpTimeout: Duration = .seconds(300)
    /// How long a live member may fail to respond before it counts as unreachable.
    private static let maxSilence: Duration = .seconds(10)

    let admin: AdminAddressOption
    let timeout: Duration?
    private let start: ContinuousClock.Instant = .now

    init(_ admin: AdminAddressOption, timeout: DurationArgument?) {
        (self.admin, self.timeout) = (admin, timeout?.duration)
    }

    private var elapsed: Duration { .now - start }

    private func status(of target: BackendArgument) throws -> BackendStatus {
        try admin.withClient { try $0.status(ofBackend: target.backend, inPool: target.pool) }
    }

    /// Waits until a backend is up; `isAdded` means that every member with the pool must have it.
    func untilUp(_ target: BackendArgument, isAdded: Bool) throws {
        let timeout: Duration = timeout ?? Self.defaultUpTimeout
        var lastReason: String?
        while true {
            let status: BackendStatus = try status(of: target)
            if let member = status.memberNotUp(isAdded: isAdded) {
                let condition: String =
                    "\(member.state?.rawValue ?? "missing") at \(member.name)"
                    + (member.downReason.map { ": \($0)" } ?? "")
                guard elapsed < timeout else {
                    throw ExitStatus.failure(
                        "\(target) is not up after \(timeout.configurationText); it is \(condition)"
                    )
                }
                if let reason = member.downReason, reason != lastReason {
                    Console.print(TextSanitizer.sanitize("\(target): waiting; it is \(condition)"))
                    lastReason = reason
                }
            } else if status.unresponsiveMembers.isEmpty || elapsed >= min(timeout, Self.maxSilence) {
                Console.print("\(target): up")
                if !status.hasHealthCheck {
                    Console.printError(
                        "apus: warning: nothing was verified, because \(target.pool) has no health_check"
                    )
                }
                for name in status.unresponsiveMembers {
                    Console.printError("apus: warning: \(name) did not report on \(target)")
                }
                return
            }
            usleep(BackendDrainMonitor.pollIntervalMicroseconds)
        }
    }

    /// Waits until no member has a removed backend or anything in flight to it.
    func untilGone(_ target: BackendArgument) throws {
        var monitor: BackendDrainMonitor = BackendDrainMonitor()
        var (lastCompletePoll, didPrint): (Duration, Bool) = (elapsed, false)
        while true {
            let unreachable: UnreachableMembers = try admin.unreachableMembers(timeSinceOverride: elapsed)
            let status: BackendStatus = try status(of: target)
            let inFlight: Int = status.members.reduce(0) { $0 + $1.inFlight }
            let pending: [String] = status.unresponsiveMembers + status.members.filter { $0.state != nil }.map(\.name)
            if status.unresponsiveMembers.isEmpty { lastCompletePoll = elapsed }
            if let name = status.unresponsiveMembers.first, elapsed - lastCompletePoll >= Self.maxSilence {
                throw ExitStatus.failure("\(name) does not report on \(target), and may still be sending requests")
            }
            let outcome: BackendDrainMonitor.Outcome = monitor.evaluate(
                inFlight: inFlight,
                isIdle: pending.isEmpty,
                unreachable: unreachable,
                now: elapsed
            )
            if try outcome.conclude(target, unreachable: unreachable, timeout: timeout, elapsed: elapsed) { return }
            if inFlight > 0, !didPrint {
                Console.print("\(target): waiting, \(inFlight) in flight")
                didPrint = true
            }
            usleep(BackendDrainMonitor.pollIntervalMicroseconds)
        }
    }
}

extension BackendStatus {
    /// Returns a member on which the backend is not up, preferring one that knows why.
    ///
    /// Members may discover different backends, so one without the backend counts only if it was added or none has it.
    func memberNotUp(isAdded: Bool) -> Member? {
        let isRequired: Bool = isAdded || members.allSatisfy { $0.state == nil }
        return members.first { $0.state == .down }
            ?? members.first { $0.state != .up && ($0.state != nil || isRequired) }
    }
}

extension BackendDrainMonitor.Outcome {
    /// Prints the result of a wait and returns true if it has succeeded, or throws if it has failed.
    func conclude(_ target: BackendArgument, unreachable: UnreachableMembers, timeout: Duration?, elapsed: Duration)
        throws -> Bool
    {
        switch self {
        case .idle:
            for line in unreachable.presumedGoneWarnings { Console.printError("apus: \(line)") }
            Console.print("\(target): nothing in flight")
            return true
        case .unreachable(let reason):
            throw ExitStatus.failure("\(target) has nothing in flight on the reachable nodes, but \(reason)")
        case .ended(let reason): throw ExitStatus.failure("\(target) \(reason)")
        case .waiting(let inFlight):
            guard let timeout, elapsed >= timeout else { return false }
            Console.printError("apus: \(target) has \(inFlight) in flight after \(timeout.configurationText)")
            for line in unreachable.warnings { Console.printError("apus: \(line)") }
            throw ExitStatus.failed
        }
    }
}
