import Base
import Control
import Glibc
import Terminal

/// Prints a rollout's progress until it ends.
///
/// The rollout continues without this process.
struct RolloutProgress {
    /// How long to tolerate an unreachable node, and how long to wait for nodes to converge after the rollout ends.
    private static let patience = (silence: Duration.seconds(120), end: Duration.seconds(20))

    let admin: AdminOption

    /// Follows the rollout and returns its final state.
    func follow(_ first: RolloutsDocument) throws -> String {
        let client = try admin.client(timeout: .seconds(10))
        for member in first.members where member.part != .takes {
            let node = "\(member.name) on \(member.host)"
            // An unresponsive member may still be participating.
            say(
                member.part == .silent
                    ? "no response yet from \(node)"
                    : "skipped: \(node), which serves its \(ReportFormatter.served(by: member))"
            )
        }
        var (report, told) = (first, -1)
        var (heard, shown, ended) = (ContinuousClock.now, ContinuousClock.now, ContinuousClock.Instant?.none)
        while true {
            guard let rollout = report.rollouts.first(where: { $0.id == first.id }) else { return "superseded" }
            let begun = rollout.steps.count { $0.began != nil }
            if told < 0, rollout.state == "running" { say("rollout \(rollout.number): validating on all nodes") }
            for step in stride(from: max(told, 0), to: begun, by: 1) {
                say(
                    "rollout \(rollout.number): step \(step + 1) of \(rollout.steps.count): \(rollout.steps[step].hosts.joined(separator: ", "))"
                )
            }
            told = max(told, begun)
            if rollout.state == "running", let other = report.rollouts.first, other.id != rollout.id {
                say(
                    "rollout \(rollout.number): superseded by concurrent rollout \(other.number) from \(other.by ?? "unknown")"
                )
                return "superseded"
            }
            if rollout.state != "running" {
                ended = ended ?? .now
                let behind = report.members.filter { $0.part == .takes && $0.serves != report.settled }
                if behind.isEmpty || .now - (ended ?? .now) > Self.patience.end {
                    return tellEnd(of: rollout, begun: begun, behind: behind)
                }
            } else if let progress = report.progress, .now - shown >= .seconds(5) {
                say("rollout \(rollout.number): \(progress)")
                shown = .now
            }
            usleep(500_000)
            if let next = try? client.read(RolloutsDocument.self, at: AdminClient.rolloutsPath) {
                (report, heard) = (next, .now)
            }
            guard .now - heard < Self.patience.silence else {
                Console.printError(
                    "apus: the node is not responding; the rollout continues, see apus rollout list on another node"
                )
                throw ExitStatus.failed
            }
        }
    }

    private func tellEnd(of rollout: RolloutReport, begun: Int, behind: [RolloutsDocument.Member]) -> String {
        for reason in rollout.reasons ?? [] { Console.printError(TextSanitizer.of(reason)) }
        for member in behind {
            Console.printError(
                TextSanitizer.of("\(member.name) is behind: \(member.errors?.first ?? "not yet updated")")
            )
        }
        let base = rollout.base.map { "revision \($0)" } ?? "their local files"
        let end =
            rollout.state == "done"
            ? "done" : begun == 0 ? "rejected; no host applied it" : "rolled back; hosts serve \(base) again"
        say("rollout \(rollout.number): \(end)")
        return rollout.state
    }

    private func say(_ line: String) { _ = Console.deliver(TextSanitizer.of(line)) }
}
