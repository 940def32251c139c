extension Configuration {
    /// The `rollout` section: the host takes a part of its configuration from the cluster.
    package struct Rollouts: Sendable, Equatable {
        /// The only folder of this host whose files that part may name.
        package var folder = "/etc/apus/shared"
        /// A file with the tokens by which rollouts are taken on TCP; nil, the default, for Unix sockets alone.
        package var tokenFile: String?

        static func read(_ field: Field) -> Self? {
            guard case .mapping = field.value else { return field.boolean() == true ? Self() : nil }
            guard let section = Section(field, keys: ["folder", "token_file"]) else { return nil }
            var rollouts = Self()
            rollouts.folder = section.read("folder", default: rollouts.folder) { $0.absolutePath(of: "a folder") }
            rollouts.tokenFile = section.readOptional("token_file") { field in
                let path = field.absolutePath(of: "a file")
                if let path { field.report.expect(file: .adminTokens(path), at: field) }
                return path
            }
            return rollouts
        }
    }
}

/// The part of a configuration that all hosts of a cluster have in common, as one of them reads it.
///
/// Whoever rolls it out has no say over the host: it names no programs, and files and sockets below one folder alone.
package struct SharedPart: Sendable {
    /// What the names of the variables begin with that it may read.
    static let variablePrefix = "APUS_SHARED_"

    /// The name of its first file.
    package var name: String
    /// Where this host has each file that came with it, by its path relative to the first.
    package var places: [String: String]
    /// The files that each pattern of `include` stood for.
    package var matches: [String: [String]]
    /// See ``Configuration/Rollouts/folder``.
    package var folder: String

    package init(name: String, places: [String: String], matches: [String: [String]], folder: String) {
        (self.name, self.places, self.matches, self.folder) = (name, places, matches, folder)
    }

    /// A relative path without `.` and needless slashes; nil for one that leads upwards.
    package static func plain(_ path: String) -> String? {
        let names = path.utf8.split(separator: UInt8(ascii: "/")).map { String(decoding: $0, as: UTF8.self) }
        return names.contains("..") ? nil : names.filter { $0 != "." }.joined(separator: "/")
    }

    /// The absolute path of a file of the host; nil for one outside of the folder.
    func onHost(_ path: String) -> String? {
        guard let plain = Self.plain(path) else { return nil }
        let whole = path.hasPrefix("/") ? "/" + plain : "\(folder)/\(plain)"
        return whole.utf8.starts(with: (folder + "/").utf8) ? whole : nil
    }

    /// The same for a file that may have come along.
    func place(of path: String) -> String? {
        (path.hasPrefix("/") ? nil : Self.plain(path).flatMap { places[$0] }) ?? onHost(path)
    }
}

/// What a shared part may take from the host.
struct SharedSurroundings: Surroundings {
    let part: SharedPart
    let host: any Surroundings

    func bytes(of path: String) throws(UnreadableFile) -> [UInt8] {
        guard let place = part.place(of: path) else {
            throw .failure("a shared configuration names files below \(part.folder) alone")
        }
        return try host.bytes(of: place)
    }

    func paths(matching pattern: String) -> [String] {
        guard pattern.hasPrefix("/") else { return SharedPart.plain(pattern).flatMap { part.matches[$0] } ?? [] }
        return part.onHost(pattern).map(host.paths) ?? []
    }

    func identity(of path: String) -> String { part.place(of: path) ?? path }

    func variable(_ name: String) -> String? { name.hasPrefix(SharedPart.variablePrefix) ? host.variable(name) : nil }
}

extension Field {
    /// The shared part that this value stands in; nil for one of the host's own files.
    var sharedPart: SharedPart? { report.shared.flatMap { location.source >= $0.firstSource ? $0.part : nil } }

    /// Where this host has a file that a shared part names; nil, after a report, for one that it may not name.
    func hostPath(_ text: String, in part: SharedPart, mayBeBundled: Bool = false) -> String? {
        guard let place = mayBeBundled ? part.place(of: text) : part.onHost(text) else {
            fail(
                "a shared configuration names files and sockets below \(part.folder) alone; put it there, or into the host's own file"
            )
            return nil
        }
        return place
    }
}
