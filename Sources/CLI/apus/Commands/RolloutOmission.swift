import Control

/// The hosts that `apus rollout --without` leaves out, which the command reports but does not wait for.
struct RolloutOmission {
    var hosts: Set<String> = []

    /// The lines to print when the rollout starts.
    var notices: [String] { self.hosts.sorted().map { "skipped: host \($0)" } }

    /// Returns the report without the members of the omitted hosts.
    func removingMembers(from report: RolloutsDocument) -> RolloutsDocument {
        var rest: RolloutsDocument = report
        rest.members.removeAll { self.hosts.contains($0.host) }
        return rest
    }

    /// Returns a warning for each omitted node that still takes clients with another revision.
    func warnings(for report: RolloutsDocument) -> [String] {
        report.membersOnOutdatedRevision.filter { self.hosts.contains($0.host) && $0.isReady == true }.map {
            "warning: \($0.name) is ready and serves its previous configuration until it can apply this one; "
                + "to take it out, run apus node drain --host on \($0.host)"
        }
    }

    /// Suggests the option if only some hosts found errors in validation.
    static func suggestion(after rollout: RolloutReport, in report: RolloutsDocument) -> String? {
        guard rollout.state == "rejected", rollout.steps.allSatisfy({ $0.startedAt == nil }) else { return nil }
        var failed: Set<String> = []
        // A validation error starts with the nodes that found it, as in `a, b: message`.
        for name in (rollout.reasons ?? []).flatMap({ $0.prefix { $0 != ":" }.split(separator: ",") }) {
            let node: String = String(name.drop { $0 == " " })
            guard let member = report.members.first(where: { $0.name == node }) else { return nil }
            failed.insert(member.host)
        }
        guard !failed.isEmpty, !failed.isSuperset(of: rollout.steps.flatMap(\.hosts)) else { return nil }
        let options: String = failed.sorted().map { "--without \($0)" }.joined(separator: " ")
        return "the other hosts reported no error; to roll out to them alone, add \(options)"
    }
}
