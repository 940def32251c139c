extension ReportFormatter {
    /// The number of characters of a value that `apus diff` prints.
    private static let maxDiffValueLength: Int = 200

    /// Formats the output of `apus diff`.
    package static func diff(_ diff: ConfigurationDiff) -> [String] {
        let note: String? = diff.membersWithUnknownSecrets.map {
            "secrets were not compared for \($0.joined(separator: ", ")); "
                + "that needs cluster.key_file, and a response from a release after 0.7.0"
        }
        return comparison(diff) + (note.map { [$0] } ?? [])
    }

    private static func comparison(_ diff: ConfigurationDiff) -> [String] {
        if diff.configurations.count == 1, diff.unknownMembers.isEmpty, diff.lostMembers.isEmpty {
            let count: Int = diff.configurations[0].members.count
            return [count == 1 ? "this node is the only member" : "\(count) members run the same configuration"]
        }
        var groups: TextTable = TextTable([("CONFIG", .left), ("MEMBERS", .left)])
        for group in diff.configurations {
            let note: String = group.isCompared ? "" : " (no response, so not compared)"
            groups.add([group.name, group.members.joined(separator: ", ") + note])
        }
        if !diff.unknownMembers.isEmpty { groups.add(["unknown", diff.unknownMembers.joined(separator: ", ")]) }
        if !diff.lostMembers.isEmpty { groups.add(["unreachable", diff.lostMembers.joined(separator: ", ")]) }
        guard !diff.differences.isEmpty else { return groups.lines }
        var keys: TextTable = TextTable([("KEY", .left), ("CONFIG", .left), ("VALUE", .left)])
        for difference in diff.differences {
            for (index, value) in difference.values.enumerated() {
                let text: String = value.text ?? "(not set)"
                keys.add([
                    index == 0 ? difference.key : "", value.configurations.joined(separator: ", "),
                    text.count > maxDiffValueLength ? "\(text.prefix(maxDiffValueLength))..." : text,
                ])
            }
        }
        return groups.lines + [""] + keys.lines + (diff.omittedCount > 0 ? ["... and \(diff.omittedCount) more"] : [])
    }

    /// Returns the letter of a member's configuration, for `apus members`.
    static func configurationLabel(of member: MemberReport) -> String {
        member.configuration ?? (member.state == .alive || member.state == .suspect ? "unknown" : "-")
    }
}
