import ApusConfiguration

/// The files of a cluster-wide configuration rollout, mapped to this host's paths.
///
/// A rollout must not control the host: it cannot name programs, or files and sockets outside certain directories.
package struct RolloutConfigurationFiles: Sendable {
    /// The prefix of the environment variables that a rollout may read.
    static let environmentVariablePrefix = "APUS_SHARED_"

    /// The name of the rollout's main configuration file.
    package var mainFileName: String
    /// Where each file of the rollout is stored on this host, keyed by its path relative to the main configuration file.
    package var localPathsByRelativePath: [String: String]
    /// The files that each `include` pattern matched.
    package var includedFilesByPattern: [String: [String]]
    /// The only local directories whose files a rolled-out configuration may reference; relative paths start at the first.
    package var allowedDirectories: [String]
    /// Whether the rollout is being validated; a stored revision must load despite restrictions that were added since.
    package var isProposed: Bool = false

    package init(
        mainFileName: String,
        localPathsByRelativePath: [String: String],
        includedFilesByPattern: [String: [String]],
        allowedDirectories: [String]
    ) {
        (self.mainFileName, self.localPathsByRelativePath, self.includedFilesByPattern, self.allowedDirectories) = (
            mainFileName, localPathsByRelativePath, includedFilesByPattern, allowedDirectories
        )
    }

    /// Returns a relative path without `.` and redundant slashes; nil if it contains `..`.
    package static func normalizedPath(_ path: String) -> String? {
        let names = path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
        return names.contains("..") ? nil : names.filter { $0 != "." }.joined(separator: "/")
    }

    /// The absolute path of a local file; nil if it is outside `rollout.directory`.
    func pathInAllowedDirectory(_ path: String) -> String? {
        guard let plain = Self.normalizedPath(path), let first = allowedDirectories.first else { return nil }
        let whole = path.hasPrefix("/") ? "/" + plain : "\(first)/\(plain)"
        return allowedDirectories.contains { (whole + "/").utf8.starts(with: ($0 + "/").utf8) } ? whole : nil
    }

    fileprivate var directoriesText: String { DiagnosticFormatter.joinedWithOr(allowedDirectories) }

    /// Resolves a path in a rollout to the local copy of a bundled file, or else to a file in `rollout.directory`.
    func localPath(of path: String) -> String? {
        (path.hasPrefix("/") ? nil : Self.normalizedPath(path).flatMap { localPathsByRelativePath[$0] })
            ?? pathInAllowedDirectory(path)
    }
}

/// Restricts the files and environment variables that a rolled-out configuration can read.
struct SandboxedRolloutEnvironment: ConfigurationEnvironment {
    let rolloutFiles: RolloutConfigurationFiles
    let hostEnvironment: any ConfigurationEnvironment

    func readFile(at path: String) throws(ConfigurationFileReadError) -> [UInt8] {
        guard let resolved = rolloutFiles.localPath(of: path) else {
            throw .failure("a shared configuration may only name files below \(rolloutFiles.directoriesText)")
        }
        return try hostEnvironment.readFile(at: resolved)
    }

    func paths(matching pattern: String) -> [String] {
        guard pattern.hasPrefix("/") else {
            return RolloutConfigurationFiles.normalizedPath(pattern).flatMap { rolloutFiles.includedFilesByPattern[$0] }
                ?? []
        }
        // Check the matches too, because patterns such as `.[.]` and `.*` match `..`.
        let matches: [String] = rolloutFiles.pathInAllowedDirectory(pattern).map(hostEnvironment.paths) ?? []
        return matches.filter { rolloutFiles.pathInAllowedDirectory($0) != nil }
    }

    func canonicalPath(of path: String) -> String { rolloutFiles.localPath(of: path) ?? path }

    func environmentVariable(_ name: String) -> String? {
        name.hasPrefix(RolloutConfigurationFiles.environmentVariablePrefix)
            ? hostEnvironment.environmentVariable(name) : nil
    }
}

extension ConfigurationValue {
    /// The rollout that this value comes from; nil if it is from the host's local configuration.
    var rolloutFiles: RolloutConfigurationFiles? {
        report.rollout.flatMap { location.fileIndex >= $0.firstSource ? $0.part : nil }
    }

    /// Resolves a path from a rollout to a local path; reports an error and returns nil if it is not allowed.
    func resolveRolloutPath(_ text: String, in rollout: RolloutConfigurationFiles, allowsRolloutFile: Bool = false)
        -> String?
    {
        guard let resolved = allowsRolloutFile ? rollout.localPath(of: text) : rollout.pathInAllowedDirectory(text)
        else {
            reportError(
                "a shared configuration may only name files and sockets below \(rollout.directoriesText); "
                    + "move it there, or configure it in the host's own file"
            )
            return nil
        }
        return resolved
    }
}
