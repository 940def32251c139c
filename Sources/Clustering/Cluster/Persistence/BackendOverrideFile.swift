import Base
import Glibc
import Gossip

/// The file in which a node saves its backend overrides of one ``BackendOverride/Kind``.
///
/// All methods use blocking I/O.
struct BackendOverrideFile: Sendable {
    struct LoadResult: Equatable, Sendable {
        /// The outcome of reading this node's own file of backend overrides.
        enum Status: Equatable, Sendable {
            case read
            /// This node has no override file; `others` lists the other nodes' files that were read instead.
            case missing(others: [String])
            /// The file is corrupt and was moved to this path.
            case damaged(movedTo: String)
            /// The file cannot be read for this reason and is left untouched.
            case unreadable(String)
        }

        var contents = BackendOverrideFileContents()
        var status = Status.missing(others: [])
    }

    private static let fileNameSuffix = ".txt"

    let kind: BackendOverride.Kind
    let path: String
    private let directory: String
    private var fileNamePrefix: String { "\(self.kind.rawValue)-" }

    /// Creates the file reference for a node, encoding its name to prevent path traversal.
    init(_ kind: BackendOverride.Kind, in directory: String, nodeName: String) {
        self.kind = kind
        self.directory = directory
        self.path = StateFile.path(kind.rawValue, node: nodeName, suffix: Self.fileNameSuffix, in: directory)
    }

    private static func file(at path: String) -> StateFile {
        StateFile(
            path: path,
            maxSize: BackendOverrideFileContents.maxFileBytes,
            ifUnreadable: .protect,
            requiresRegularFile: false
        )
    }

    /// Reads the saved overrides.
    ///
    /// If the file is missing, reads those of `adoptedFiles` that have this kind instead.
    func read(adopting adoptedFiles: [String] = []) -> LoadResult {
        let file: StateFile = Self.file(at: self.path)
        return switch file.load({ try BackendOverrideFileContents($0, self.kind) }) {
        case .loaded(let contents): LoadResult(contents: contents, status: .read)
        case .missing: self.readOtherNodesFiles(adoptedFiles)
        case .invalid(.damaged): LoadResult(status: .damaged(movedTo: file.damagedPath))
        case .invalid(.newerFormat): LoadResult(status: .unreadable("written by a newer release"))
        case .unreadable(let reason): LoadResult(status: .unreadable(reason))
        }
    }

    /// Replaces the file's contents, or returns an error message.
    ///
    /// `isWriteProtected` prevents overwriting an existing file that could not be read.
    func write(_ contents: BackendOverrideFileContents, isWriteProtected: Bool) -> String? {
        // Do not overwrite a write-protected file that exists or may exist.
        if isWriteProtected, access(self.path, F_OK) == 0 || errno != ENOENT {
            return "\(self.path): not overwriting an unreadable file; fix or remove it and restart the node"
        }
        return Self.file(at: self.path).replace(with: contents.serialized(as: self.kind), isPrivate: false)
    }

    /// Reads other nodes' overrides in this directory without changing their files.
    private func readOtherNodesFiles(_ fileNames: [String]) -> LoadResult {
        var contents = BackendOverrideFileContents()
        var names: [String] = []
        for name in fileNames where name.hasPrefix(self.fileNamePrefix) {
            let file: StateFile = Self.file(at: "\(self.directory)/\(name)")
            guard
                case .loaded(let other) = file.load(
                    isReadOnly: true,
                    { try BackendOverrideFileContents($0, self.kind) }
                )
            else { continue }
            // If several files override the same backend property, the gossip state machine keeps the newest value.
            contents.overrides += other.overrides
            let known = Set(contents.unknownLines)
            contents.unknownLines += other.unknownLines.filter { !known.contains($0) }
            names.append(name)
        }
        return LoadResult(contents: contents, status: .missing(others: names))
    }
}
