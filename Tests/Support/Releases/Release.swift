import FoundationEssentials

/// A past release whose output is recorded in `Tests/Releases`.
///
/// The stored data of every release must keep its meaning. Configurations, packets and output are recorded only for
/// ``previous``.
package enum Release: String, Sendable, CaseIterable {
    /// The first release.
    case a74541a
    /// The first recorded release with ACME certificates, bans, OIDC and rollouts.
    case r52edda9d = "52edda9d"
    /// The first release with blocklist snapshots and host drains.
    case ca20b52c
    /// Version 0.2.0, the first release with `single_active`.
    case ace5b3de
    /// Version 0.3.0, the first release with quorums.
    case r186ca88e = "186ca88e"
    /// Version 0.4.0, the first release with sticky tables.
    case r180fe952 = "180fe952"
    /// Version 0.5.0, the first release with node records.
    case r7f74093d = "7f74093d"
    /// Version 0.6.0, the first release with on-demand certificates.
    case c32ae21a
    /// Version 0.7.0, the first release with owners of Ingress hosts and a default state directory for each file.
    case b9b92cc13

    /// The newest recorded release.
    package static let previous: Release = .b9b92cc13

    /// The release that is being recorded: tests write its files before they read them.
    private static let recorded = ProcessInfo.processInfo.environment["APUS_RECORD"]

    /// The path of a recorded file.
    package func path(of file: String) -> String {
        let directory = URL(filePath: #filePath).deletingLastPathComponent()
        return directory.appending(path: "../../Releases/\(self.rawValue)/\(file)").standardized.path
    }

    /// The contents of a recorded file.
    package func text(of file: String) throws -> String {
        try String(contentsOfFile: self.path(of: file), encoding: .utf8)
    }

    /// The lines of a recorded file.
    package func lines(of file: String) throws -> [String] {
        try self.text(of: file).split(separator: "\n").map(String.init)
    }

    /// Writes a file while this release is being recorded; otherwise does nothing.
    package func record(_ lines: [String], in file: String) throws {
        guard self.rawValue == Self.recorded else { return }
        let directory = URL(filePath: self.path(of: file)).deletingLastPathComponent()
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        try (lines.joined(separator: "\n") + "\n").write(toFile: self.path(of: file), atomically: true, encoding: .utf8)
    }

    /// The recorded lines missing from `today`, each of which is a compatibility break.
    ///
    /// Additional lines are allowed.
    package func missing(in file: String, from today: [String]) throws -> [String] {
        try self.record(today, in: file)
        let today = Set(today)
        return try self.lines(of: file).filter { !today.contains($0) }
    }
}
