extension Configuration {
    /// The `rollout` section: the host receives part of its configuration from the cluster.
    package struct Rollouts: Sendable, Equatable {
        /// The only local directory whose files the shared configuration may reference.
        package var folder = "/etc/apus/shared"
        /// The file of tokens that authorize rollouts over TCP; nil, the default, allows only Unix sockets.
        package var tokenFile: String?

        static func read(_ field: ConfigurationValue) -> Self? {
            guard case .mapping = field.value else { return field.boolean() == true ? Self() : nil }
            guard let section = Section(field, keys: ["directory", "token_file"]) else { return nil }
            var rollouts = Self()
            rollouts.folder = section.read("directory", default: rollouts.folder) { $0.absolutePath(of: "a directory") }
            rollouts.tokenFile = section.readOptional("token_file") { field in
                let path = field.absolutePath(of: "a file")
                if let path { field.report.expect(file: .adminTokens(path), at: field) }
                return path
            }
            return rollouts
        }
    }
}

/// The configuration shared by all hosts of a cluster, as seen by one host.
///
/// A rollout must not control the host: it cannot name programs, or files and sockets outside one directory.
package struct SharedFragment: Sendable {
    /// The prefix of the environment variables that a rollout may read.
    static let variablePrefix = "APUS_SHARED_"

    /// The name of the main file.
    package var name: String
    /// The local path of each bundled file, keyed by its path relative to the main file.
    package var places: [String: String]
    /// The files that each `include` pattern matched.
    package var matches: [String: [String]]
    /// See ``Configuration/Rollouts/directory``.
    package var folder: String

    package init(name: String, places: [String: String], matches: [String: [String]], folder: String) {
        (self.name, self.places, self.matches, self.folder) = (name, places, matches, folder)
    }

    /// Returns a relative path without `.` and redundant slashes; nil if it contains `..`.
    package static func plain(_ path: String) -> String? {
        let names = path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
        return names.contains("..") ? nil : names.filter { $0 != "." }.joined(separator: "/")
    }

    /// The absolute path of a local file; nil if it is outside the directory.
    func onHost(_ path: String) -> String? {
        guard let plain = Self.plain(path) else { return nil }
        let whole = path.hasPrefix("/") ? "/" + plain : "\(folder)/\(plain)"
        return whole.utf8.starts(with: (folder + "/").utf8) ? whole : nil
    }

    /// The local path of a bundled file, or else of a file in the directory.
    func place(of path: String) -> String? {
        (path.hasPrefix("/") ? nil : Self.plain(path).flatMap { places[$0] }) ?? onHost(path)
    }
}

/// Restricts the files and environment variables that a shared configuration can read.
struct SharedFragmentEnvironment: ConfigurationEnvironment {
    let part: SharedFragment
    let host: any ConfigurationEnvironment

    func bytes(of path: String) throws(UnreadableFile) -> [UInt8] {
        guard let place = part.place(of: path) else {
            throw .failure("a shared configuration may only name files below \(part.folder)")
        }
        return try host.bytes(of: place)
    }

    func paths(matching pattern: String) -> [String] {
        guard pattern.hasPrefix("/") else { return SharedFragment.plain(pattern).flatMap { part.matches[$0] } ?? [] }
        return part.onHost(pattern).map(host.paths) ?? []
    }

    func identity(of path: String) -> String { part.place(of: path) ?? path }

    func variable(_ name: String) -> String? { name.hasPrefix(SharedFragment.variablePrefix) ? host.variable(name) : nil }
}

extension ConfigurationValue {
    /// The shared fragment that contains this value; nil for the host's own files.
    var sharedPart: SharedFragment? { report.shared.flatMap { location.source >= $0.firstSource ? $0.part : nil } }

    /// Resolves a path in a shared fragment; reports an error and returns nil if it is not allowed.
    func hostPath(_ text: String, in part: SharedFragment, mayBeBundled: Bool = false) -> String? {
        guard let place = mayBeBundled ? part.place(of: text) : part.onHost(text) else {
            fail(
                "a shared configuration may only name files and sockets below \(part.folder); "
                    + "move it there, or configure it in the host's own file"
            )
            return nil
        }
        return place
    }
}
