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

    /// The maximum number of other nodes' override files to read.
    ///
    /// There is one per node name that has saved overrides.
    private static let maxOtherNodesFilesToRead = 100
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
    /// If the file is missing and `adoptsOtherNodesFiles` is set, reads other nodes' files instead.
    func read(adoptsOtherNodesFiles: Bool) -> LoadResult {
        let file: StateFile = Self.file(at: self.path)
        return switch file.load({ try BackendOverrideFileContents($0, self.kind) }) {
        case .loaded(let contents): LoadResult(contents: contents, status: .read)
        case .missing: adoptsOtherNodesFiles ? self.readOtherNodesFiles() : LoadResult()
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
    private func readOtherNodesFiles() -> LoadResult {
        var contents = BackendOverrideFileContents()
        var names: [String] = []
        for name in self.otherNodesFileNames() {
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

    /// Returns the names of other nodes' override files, newest first.
    ///
    /// Records of cleared overrides (tombstones) are kept for a limited time. A file that is older than the newest by
    /// more than that time is skipped, since it could restore a cleared override.
    private func otherNodesFileNames() -> [String] {
        var files: [(name: String, written: Int)] = []
        for name in FileOperations.entryNames(in: self.directory) {
            var status = stat()
            guard name.hasPrefix(self.fileNamePrefix), name.hasSuffix(Self.fileNameSuffix),
                stat("\(self.directory)/\(name)", &status) == 0, status.st_mode & S_IFMT == S_IFREG
            else { continue }
            files.append((name, status.st_mtim.tv_sec))
        }
        let retention = Int(GossipSettings().overrideTombstoneRetention / .seconds(1))
        let last = files.map(\.written).max() ?? 0
        return files.filter { last - $0.written < retention }
            .sorted { ($1.written, $0.name) < ($0.written, $1.name) }
            .prefix(Self.maxOtherNodesFilesToRead).map(\.name)
    }
}
