package import Base
import Cryptography

/// The files that a rollout distributes to all hosts: a configuration file with its includes, maps and error pages.
package struct ConfigurationBundle: BinaryPackable, Sendable, Equatable {
    package struct File: BinaryPackable, Sendable, Equatable {
        /// The file's path relative to the main configuration file.
        package var path = ""
        package var bytes: [UInt8] = []

        package init() {}

        init(_ path: String, _ bytes: [UInt8]) { (self.path, self.bytes) = (path, bytes) }

        package mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&path)
            packer.packBytes(&bytes)
        }
    }

    /// The files that an `include` pattern matches.
    private struct GlobMatch: BinaryPackable, Equatable {
        var pattern = ""
        var paths: [String] = []

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&pattern)
            packer.packStrings(&paths)
        }
    }

    /// A configuration bundle's maximum total size in bytes and maximum number of files.
    package static let limits = (size: 64 << 20, files: 8_192)
    /// The maximum size of a serialized configuration bundle in bytes.
    package static let maxPackedSize = limits.size + (2 << 20)

    /// The files, starting with the main configuration file.
    package private(set) var files: [File] = []
    private var includePatterns: [GlobMatch] = []

    package init() {}

    package init(files: [(path: String, bytes: [UInt8])], includePatterns: [(pattern: String, paths: [String])]) {
        self.files = files.map { File($0.path, $0.bytes) }
        self.includePatterns = includePatterns.map { GlobMatch(pattern: $0.pattern, paths: $0.paths) }
    }

    package var pathsByIncludePattern: [String: [String]] {
        Dictionary(includePatterns.map { ($0.pattern, $0.paths) }) { first, _ in first }
    }

    /// The content hash that identifies a serialized configuration bundle.
    package static func contentHash(of packedBundle: [UInt8]) -> String {
        SHA256.hash(packedBundle).prefix(16).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    package mutating func pack(_ packer: inout BinaryPacker) {
        packer.packList(&files)
        packer.packList(&includePatterns)
    }
}
