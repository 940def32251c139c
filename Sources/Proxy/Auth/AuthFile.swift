import Certificates
import NIOConcurrencyHelpers

/// A parsed password or key file that is reloaded when it changes.
final class AuthFile<Content: Sendable>: WatchedFiles {
    /// The parsed content of one version of the file.
    struct Snapshot: Sendable {
        var content: Content
        /// A different number each time the file is read.
        var generation: UInt64
    }

    let watch: NIOLockedValueBox<FileWatch>
    private let path: String
    private let read: @Sendable ([UInt8]) throws -> Content
    private let box: NIOLockedValueBox<Snapshot>

    /// Reads and parses a file, blocking the calling thread.
    ///
    /// - Parameters:
    ///   - path: The path of the file.
    ///   - parse: Parses the file's bytes, and throws if they are invalid.
    /// - Throws: ``TLSFileError`` if the file is unreadable or invalid.
    init(_ path: String, read: @escaping @Sendable ([UInt8]) throws -> Content) throws {
        self.path = path
        self.read = read
        self.watch = NIOLockedValueBox(FileWatch([path]))
        self.box = NIOLockedValueBox(
            Snapshot(content: try Self.content(path, read), generation: .random(in: 0...(.max / 2)))
        )
    }

    /// The most recently loaded content.
    var current: Snapshot { self.box.withLockedValue { $0 } }

    func load() throws {
        let content = try Self.content(self.path, self.read)
        self.box.withLockedValue { $0 = Snapshot(content: content, generation: $0.generation + 1) }
    }

    private static func content(_ path: String, _ read: ([UInt8]) throws -> Content) throws -> Content {
        try read(try FileContent(path: path).bytes)
    }
}
