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
    private let snapshotBox: NIOLockedValueBox<Snapshot?> = NIOLockedValueBox(nil)

    /// Reads and parses a file, blocking the calling thread.
    ///
    /// - Parameters:
    ///   - path: The path of the file.
    ///   - parse: Parses the file's bytes, and throws if they are invalid.
    init(_ path: String, parse: @escaping @Sendable ([UInt8]) throws -> Content) {
        self.path = path
        self.parse = parse
        self.changeTracker = FileChangeTracker([path])
        self.loadIfPossible()
    }

    /// The most recently loaded content; nil if the file has never been usable.
    var currentSnapshot: Snapshot? { self.snapshotBox.withLockedValue { $0 } }

    func load() throws {
        let content: Content = try self.parse(try TLSFileContents(path: self.path).bytes)
        self.snapshotBox.withLockedValue { $0 = Snapshot(content: content, generation: .random(in: .min ... .max)) }
    }
}
