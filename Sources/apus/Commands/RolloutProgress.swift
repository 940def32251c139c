import Base
import Control
import Glibc
import Terminal

/// Prints how a rollout goes on, until its end; the cluster does not need it for that.
struct RolloutProgress {
    /// For how long the node may be away, and nodes may take to serve what the end says.
    private static let patience = (silence: Duration.seconds(120), end: Duration.seconds(20))

    let admin: AdminOption

    /// Returns the state in which the rollout has ended.
    func follow(_ first: RolloutsDocument) throws -> String {
        let client = try admin.client(timeout: .seconds(10))
        for member in first.members where member.part != .takes {
            let node = "\(member.name) on \(member.host)"
            // One that is silent may take part all the same.
            say(
                member.part == .silent
                    ? "no answer yet from \(node)"
                    : "not touched: \(node), which serves \(ReportText.served(by: member))"
            )
        }
        var (report, told) = (first, -1)
        var (heard, shown, ended) = (ContinuousClock.now, ContinuousClock.now, ContinuousClock.Instant?.none)
        while true {
            guard let rollout = report.rollouts.first(where: { $0.id == first.id }) else { return "superseded" }
            let begun = rollout.steps.count { $0.began != nil }
            if told < 0, rollout.state == "running" { say("\(rollout.number): every node checks it") }
            for step in stride(from: max(told, 0), to: begun, by: 1) {
                say(
                    "\(rollout.number): step \(step + 1) of \(rollout.steps.count): \(rollout.steps[step].hosts.joined(separator: ", "))"
                )
            }
            told = max(told, begun)
            if rollout.state == "running", let other = report.rollouts.first, other.id != rollout.id {
                say(
                    "\(rollout.number): superseded by rollout \(other.number) of \(other.by ?? "somebody"), which began at the same time"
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
                say("\(rollout.number): \(progress)")
                shown = .now
            }
            usleep(500_000)
            if let next = try? client.read(RolloutsDocument.self, at: AdminClient.rolloutsPath) {
                (report, heard) = (next, .now)
            }
            guard .now - heard < Self.patience.silence else {
                Console.printError(
                    "apus: the node does not answer; the cluster goes on, and apus rollout list at another node tells how"
                )
                throw ExitStatus.failed
            }
        }
    }

    private func tellEnd(of rollout: RolloutReport, begun: Int, behind: [RolloutsDocument.Member]) -> String {
        for reason in rollout.reasons ?? [] { Console.printError(PlainText.of(reason)) }
        for member in behind {
            Console.printError(
                PlainText.of("\(member.name) is behind: \(member.errors?.first ?? "it has not followed yet")")
            )
        }
        let base = rollout.base.map { "\($0)" } ?? "their own files"
        let end =
            rollout.state == "done"
            ? "done" : begun == 0 ? "refused; no host has taken it" : "taken back; hosts serve \(base) again"
        say("\(rollout.number): \(end)")
        return rollout.state
    }

    private func say(_ line: String) { _ = Console.deliver(PlainText.of(line)) }
}
