import Base
import Control
import Glibc
import Terminal

/// Prints a rollout's progress until it ends.
///
/// The rollout continues without this process.
struct RolloutProgress {
    /// How long to tolerate an unreachable node, and how long to wait for nodes to converge after the rollout ends.
    private static let timeouts = (silence: Duration.seconds(120), end: Duration.seconds(20))

    let admin: AdminOption

    /// Follows the rollout and returns its final state.
    func follow(_ first: RolloutsDocument) throws -> String {
        let client = try admin.client(timeout: .seconds(10))
        for member in first.members where member.participation != .participating {
            let node = "\(member.name) on \(member.host)"
            // An unresponsive member may still be taking part in the rollout, so do not report it as skipped.
            printLine(
                member.participation == .unresponsive
                    ? "no response yet from \(node)"
                    : "skipped: \(node), which serves its \(ReportFormatter.servedRevision(by: member))"
            )
        }
        var (report, printedSteps) = (first, -1)
        var (lastResponse, shown, ended) = (ContinuousClock.now, ContinuousClock.now, ContinuousClock.Instant?.none)
        while true {
            guard let rollout = report.rollouts.first(where: { $0.id == first.id }) else { return "superseded" }
            let begun = rollout.steps.count { $0.startedAt != nil }
            if printedSteps < 0, rollout.state == "running" {
                printLine("rollout \(rollout.number): validating on all nodes")
            }
            for step in stride(from: max(printedSteps, 0), to: begun, by: 1) {
                printLine(
                    "rollout \(rollout.number): step \(step + 1) of \(rollout.steps.count): \(rollout.steps[step].hosts.joined(separator: ", "))"
                )
            }
            printedSteps = max(printedSteps, begun)
            if rollout.state == "running", let other = report.rollouts.first, other.id != rollout.id {
                printLine(
                    "rollout \(rollout.number): superseded by concurrent rollout \(other.number) from \(other.author ?? "unknown")"
                )
                return "superseded"
            }
            if rollout.state != "running" {
                ended = ended ?? .now
                let behind = report.members.filter {
                    $0.participation == .participating && $0.revision != report.stableRevision
                }
                if behind.isEmpty || .now - (ended ?? .now) > Self.timeouts.end {
                    return printResult(of: rollout, begun: begun, behind: behind)
                }
            } else if let progress = report.progress, .now - shown >= .seconds(5) {
                printLine("rollout \(rollout.number): \(progress)")
                shown = .now
            }
            usleep(500_000)
            if let next = try? client.read(RolloutsDocument.self, at: AdminClient.rolloutsPath) {
                (report, lastResponse) = (next, .now)
            }
            guard .now - lastResponse < Self.timeouts.silence else {
                Console.printError(
                    "apus: the node is not responding; the rollout continues, see apus rollout list on another node"
                )
                throw ExitStatus.failed
            }
        }
    }

    private func printResult(of rollout: RolloutReport, begun: Int, behind: [RolloutsDocument.Member]) -> String {
        for reason in rollout.reasons ?? [] { Console.printError(TextSanitizer.sanitize(reason)) }
        for member in behind {
            Console.printError(
                TextSanitizer.sanitize("\(member.name) is behind: \(member.errors?.first ?? "not yet updated")")
            )
        }
        let base = rollout.baseRevision.map { "revision \($0)" } ?? "their local configuration files"
        let end =
            rollout.state == "done"
            ? "done" : begun == 0 ? "rejected; no host applied it" : "rolled back; hosts serve \(base) again"
        printLine("rollout \(rollout.number): \(end)")
        return rollout.state
    }

    private func printLine(_ line: String) { _ = Console.printChecked(TextSanitizer.sanitize(line)) }
}
