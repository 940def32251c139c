import ApusConfiguration

extension Configuration.Rollouts {
    private static let maxDirectories: Int = 64

    static func read(_ field: ConfigurationValue) -> Self? {
        guard case .mapping = field.value else { return field.boolean() == true ? Self() : nil }
        guard let section = ConfigurationSection(field, TopLevelKeys.rollout) else { return nil }
        var rollouts = Self()
        if let list = section.field("directory")?.list(of: "directories", limit: maxDirectories) {
            rollouts.allowedDirectories = list.compactMap { $0.directoryPath() }
        }
        rollouts.tokenFile = section.readOptional("token_file") { field in
            let path = field.absolutePath(of: "a file")
            if let path { field.report.deferCheck(file: .adminTokens(path), at: field) }
            return path
        }
        return rollouts
    }
}
