import Base
import Glibc
import Gossip

/// The file in which a node saves its overrides of one kind.
///
/// All methods block.
struct OverrideFile: Sendable {
    struct LoadResult: Equatable, Sendable {
        /// The state of the node's own file.
        enum Status: Equatable, Sendable {
            case read
            /// The file does not exist, so these files of other nodes were read instead.
            case missing(others: [String])
            /// The file is corrupt and was moved to this path.
            case damaged(movedTo: String)
            /// The file cannot be read for this reason and is left untouched.
            case unreadable(String)
        }

        var contents = OverrideFileContents()
        var status = Status.missing(others: [])
    }

    /// The maximum number of other nodes' override files to read.
    ///
    /// There is one per node name that has saved overrides.
    private static let maxAdoptedFiles = 100
    private static let suffix = ".txt"

    let kind: BackendOverride.Kind
    let path: String
    private let directory: String
    private var prefix: String { "\(self.kind.rawValue)-" }

    /// Creates the file reference for a node, encoding its name to prevent path traversal.
    init(_ kind: BackendOverride.Kind, in directory: String, nodeName: String) {
        self.kind = kind
        self.directory = directory
        self.path = "\(directory)/\(kind.rawValue)-\(PercentEncoding.encode(nodeName))\(Self.suffix)"
    }

    /// Reads the saved overrides.
    ///
    /// If the file is missing and `adoptsOthers` is set, reads other nodes' files instead.
    func read(adoptsOthers: Bool) -> LoadResult {
        do throws(FileReadError) {
            let bytes = try FileContents(path: self.path, maxSize: OverrideFileContents.maxSize).bytes
            guard bytes.count <= OverrideFileContents.maxSize else {
                return LoadResult(status: .unreadable("file exceeds \(OverrideFileContents.maxSize >> 20) MiB"))
            }
            return self.parse(bytes)
        } catch {
            guard error.isMissing else { return LoadResult(status: .unreadable(error.text)) }
            return adoptsOthers ? self.readOtherNodesFiles() : LoadResult()
        }
    }

    /// Replaces the file's contents, or returns an error message.
    ///
    /// `isWriteProtected` prevents overwriting an existing file that could not be read.
    func write(_ contents: OverrideFileContents, isWriteProtected: Bool) -> String? {
        // Do not overwrite a write-protected file that exists or may exist.
        if isWriteProtected, access(self.path, F_OK) == 0 || errno != ENOENT {
            return "\(self.path): not overwriting an unreadable file; fix or remove it and restart the node"
        }
        do throws(FileOperations.Failure) {
            try FileOperations.replace(self.path, with: contents.bytes(self.kind))
            return nil
        } catch {
            return "\(self.path): \(error.text)"
        }
    }

    private func parse(_ bytes: [UInt8]) -> LoadResult {
        do throws(OverrideFileContents.ParseError) {
            return LoadResult(contents: try OverrideFileContents(bytes, self.kind), status: .read)
        } catch {
            switch error {
            case .newerFormat: return LoadResult(status: .unreadable("written by a newer release"))
            case .damaged:
                // Move the corrupt file aside for inspection, since the next save would overwrite it.
                let path = self.path + ".damaged"
                FileOperations.move(self.path, to: path)
                return LoadResult(status: .damaged(movedTo: path))
            }
        }
    }

    /// Reads other nodes' overrides in this directory without changing their files.
    private func readOtherNodesFiles() -> LoadResult {
        var contents = OverrideFileContents()
        var names: [String] = []
        for name in self.otherNodesFileNames() {
            guard
                let bytes = try? FileContents(path: "\(self.directory)/\(name)", maxSize: OverrideFileContents.maxSize)
                    .bytes,
                let other = try? OverrideFileContents(bytes, self.kind)
            else { continue }
            // If several files override the same backend property, the gossip state machine keeps the newest value.
            contents.overrides += other.overrides
            let known = Set(contents.unknownLines)
            contents.unknownLines += other.unknownLines.filter { !known.contains($0) }
            names.append(name)
        }
        return LoadResult(contents: contents, status: .missing(others: names))
    }

    /// Other nodes' files, newest first.
    ///
    /// A file older than the newest by more than the tombstone retention is skipped, since it could resurrect cleared
    /// overrides.
    private func otherNodesFileNames() -> [String] {
        var files: [(name: String, written: Int)] = []
        for name in FileOperations.entryNames(in: self.directory) {
            var status = stat()
            guard name.hasPrefix(self.prefix), name.hasSuffix(Self.suffix),
                stat("\(self.directory)/\(name)", &status) == 0, status.st_mode & S_IFMT == S_IFREG
            else { continue }
            files.append((name, status.st_mtim.tv_sec))
        }
        let retention = Int(GossipSettings().tombstoneRetention / .seconds(1))
        let last = files.map(\.written).max() ?? 0
        return files.filter { last - $0.written < retention }
            .sorted { ($1.written, $0.name) < ($0.written, $1.name) }
            .prefix(Self.maxAdoptedFiles).map(\.name)
    }
}
