extension Configuration {
    /// The `rollout` section: the host receives part of its configuration from the cluster.
    package struct Rollouts: Sendable, Equatable {
        /// The only local directory whose files a rolled-out configuration may reference.
        package var allowedDirectory = "/etc/apus/shared"
        /// The file of tokens that authorize rollouts over TCP; nil, the default, allows only Unix sockets.
        package var tokenFile: String?

        static func read(_ field: ConfigurationValue) -> Self? {
            guard case .mapping = field.value else { return field.boolean() == true ? Self() : nil }
            guard let section = ConfigurationSection(field, keys: ["directory", "token_file"]) else { return nil }
            var rollouts = Self()
            rollouts.allowedDirectory = section.read("directory", default: rollouts.allowedDirectory) {
                $0.absolutePath(of: "a directory")
            }
            rollouts.tokenFile = section.readOptional("token_file") { field in
                let path = field.absolutePath(of: "a file")
                if let path { field.report.deferCheck(file: .adminTokens(path), at: field) }
                return path
            }
            return rollouts
        }
    }
}

/// The files of a cluster-wide configuration rollout, mapped to this host's paths.
///
/// A rollout must not control the host: it cannot name programs, or files and sockets outside one directory.
package struct RolloutConfigurationFiles: Sendable {
    /// The prefix of the environment variables that a rollout may read.
    static let environmentVariablePrefix = "APUS_SHARED_"

    /// The name of the rollout's main configuration file.
    package var mainFileName: String
    /// Where each file of the rollout is stored on this host, keyed by its path relative to the main configuration file.
    package var localPathsByRelativePath: [String: String]
    /// The files that each `include` pattern matched.
    package var includedFilesByPattern: [String: [String]]
    /// The only local directory whose files a rolled-out configuration may reference.
    package var allowedDirectory: String
    /// Whether the rollout is being validated; a stored revision must load despite restrictions that were added since.
    package var isProposed: Bool = false

    package init(
        mainFileName: String,
        localPathsByRelativePath: [String: String],
        includedFilesByPattern: [String: [String]],
        allowedDirectory: String
    ) {
        (self.mainFileName, self.localPathsByRelativePath, self.includedFilesByPattern, self.allowedDirectory) = (
            mainFileName, localPathsByRelativePath, includedFilesByPattern, allowedDirectory
        )
    }

    /// Returns a relative path without `.` and redundant slashes; nil if it contains `..`.
    package static func normalizedPath(_ path: String) -> String? {
        let names = path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
        return names.contains("..") ? nil : names.filter { $0 != "." }.joined(separator: "/")
    }

    /// The absolute path of a local file; nil if it is outside `rollout.directory`.
    func pathInAllowedDirectory(_ path: String) -> String? {
        guard let plain = Self.normalizedPath(path) else { return nil }
        let whole = path.hasPrefix("/") ? "/" + plain : "\(allowedDirectory)/\(plain)"
        return (whole + "/").utf8.starts(with: (allowedDirectory + "/").utf8) ? whole : nil
    }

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
            throw .failure("a shared configuration may only name files below \(rolloutFiles.allowedDirectory)")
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
                "a shared configuration may only name files and sockets below \(rollout.allowedDirectory); "
                    + "move it there, or configure it in the host's own file"
            )
            return nil
        }
        return resolved
    }
}
