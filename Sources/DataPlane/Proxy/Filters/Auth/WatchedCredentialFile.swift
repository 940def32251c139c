import Base
import NIOConcurrencyHelpers
import TLS

/// A parsed password or key file that is reloaded when it changes.
final class WatchedCredentialFile<Content: Sendable>: ReloadableFromFiles {
    /// The parsed content of one version of the file.
    struct Snapshot: Sendable {
        var content: Content
        /// Identifies this version of the file in auth cache keys.
        ///
        /// It changes each time the file is read.
        var generation: UInt64
    }

    let changeTracker: FileChangeTracker
    private let path: String
    private let parse: @Sendable ([UInt8]) throws -> Content
    private let snapshotBox: NIOLockedValueBox<Snapshot>

    /// Reads and parses a file, blocking the calling thread.
    ///
    /// - Parameters:
    ///   - path: The path of the file.
    ///   - parse: Parses the file's bytes, and throws if they are invalid.
    /// - Throws: ``TLSFileError`` if the file is unreadable or invalid.
    init(_ path: String, parse: @escaping @Sendable ([UInt8]) throws -> Content) throws {
        self.path = path
        self.parse = parse
        self.changeTracker = FileChangeTracker([path])
        self.snapshotBox = NIOLockedValueBox(
            Snapshot(content: try Self.loadContent(path, parse), generation: .random(in: 0...(.max / 2)))
        )
    }

    /// The most recently loaded content.
    var currentSnapshot: Snapshot { self.snapshotBox.withLockedValue { $0 } }

    func load() throws {
        let content = try Self.loadContent(self.path, self.parse)
        self.snapshotBox.withLockedValue { $0 = Snapshot(content: content, generation: $0.generation + 1) }
    }

    private static func loadContent(_ path: String, _ parse: ([UInt8]) throws -> Content) throws -> Content {
        try parse(try TLSFileContents(path: path).bytes)
    }
}
