import Base

extension ReportFormatter {
    /// The lines of `apus rollout list`; `now` is the time in seconds since 1970.
    package static func rollouts(_ report: RolloutsDocument, now: Double) -> [String] {
        var rollouts = TextTable([("NUMBER", .left), ("STATE", .left), ("AGO", .left), ("BY", .left), ("NOTE", .left)])
        for (place, rollout) in report.rollouts.enumerated() {
            let isSuperseded =
                place > 0 && (rollout.state == "running" || report.rollouts[place - 1].number == rollout.number)
            let mark = rollout.number == report.settled && !isSuperseded ? " *" : ""
            rollouts.add([
                "\(rollout.number)\(mark)", isSuperseded ? "superseded" : rollout.state,
                uptime(seconds: max(0, now - rollout.began)), rollout.by ?? "", rollout.note ?? "",
            ])
        }
        var members = TextTable([("NODE", .left), ("HOST", .left), ("SERVES", .left), ("", .left)])
        for member in report.members {
            members.add([member.name, member.host, served(by: member), member.errors?.first ?? ""])
        }
        let reasons = (report.rollouts.first?.reasons ?? []).map { TextSanitizer.of("\(report.rollouts[0].number): \($0)") }
        return (report.rollouts.isEmpty ? ["no rollouts"] : rollouts.lines) + reasons + [""] + members.lines
    }

    package static func served(by member: RolloutsDocument.Member) -> String {
        switch member.part {
        case .takes: member.serves.map { "\($0)" } ?? "no shared revision"
        case .own: "local file: no rollout section"
        case .earlier: "local file: an earlier release, or no cluster.key_file"
        case .silent: "no response"
        }
    }
}
