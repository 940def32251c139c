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

        var text = OverrideFileContents()
        var own = Status.missing(others: [])
    }

    /// The most files of other nodes that are read; there is one for each name under which a node made overrides.
    private static let othersMax = 100
    private static let suffix = ".txt"

    let kind: BackendOverride.Kind
    let path: String
    private let folder: String
    private var prefix: String { "\(self.kind.rawValue)-" }

    /// Creates the file reference for a node, encoding its name to prevent path traversal.
    init(_ kind: BackendOverride.Kind, in folder: String, nodeName: String) {
        self.kind = kind
        self.folder = folder
        self.path = "\(folder)/\(kind.rawValue)-\(PercentEncoding.encode(nodeName))\(Self.suffix)"
    }

    /// Reads the saved overrides.
    ///
    /// If the file is missing and `adoptsOthers` is set, reads other nodes' files instead.
    func read(isHeir: Bool) -> LoadResult {
        do throws(FileReadError) {
            let bytes = try FileContents(path: self.path, sizeMax: OverrideFileContents.sizeMax).bytes
            guard bytes.count <= OverrideFileContents.sizeMax else {
                return LoadResult(own: .unreadable("it is larger than \(OverrideFileContents.sizeMax >> 20) MiB"))
            }
            return self.found(bytes)
        } catch {
            guard error.isMissing else { return LoadResult(own: .unreadable(error.text)) }
            return isHeir ? self.readOthers() : LoadResult()
        }
    }

    /// Replaces the file's contents, or returns an error message.
    ///
    /// `isWriteProtected` prevents overwriting an existing file that could not be read.
    func write(_ text: OverrideFileContents, isGuarded: Bool) -> String? {
        // Refuses if the file is there, or if that cannot be determined.
        if isGuarded, access(self.path, F_OK) == 0 || errno != ENOENT {
            return "\(self.path): not overwriting an unreadable file; fix or remove it and restart the node"
        }
        do throws(FileOperations.Failure) {
            try FileOperations.replace(self.path, with: text.bytes(self.kind))
            return nil
        } catch {
            return "\(self.path): \(error.text)"
        }
    }

    private func found(_ bytes: [UInt8]) -> LoadResult {
        do throws(OverrideFileContents.Fault) {
            return LoadResult(text: try OverrideFileContents(bytes, self.kind), own: .read)
        } catch {
            switch error {
            case .later: return LoadResult(own: .unreadable("written by a newer release"))
            case .damaged:
                // Kept for an operator to examine, since the file will be written again.
                let path = self.path + ".damaged"
                FileOperations.move(self.path, to: path)
                return LoadResult(own: .damaged(movedTo: path))
            }
        }
    }

    /// Reads other nodes' overrides in this directory without changing their files.
    private func readOthers() -> LoadResult {
        var text = OverrideFileContents()
        var names: [String] = []
        for name in self.others() {
            guard let bytes = try? FileContents(path: "\(self.folder)/\(name)", sizeMax: OverrideFileContents.sizeMax).bytes,
                let other = try? OverrideFileContents(bytes, self.kind)
            else { continue }
            // Of two overrides about one subject, the gossip machine chooses the more recent one.
            text.decisions += other.decisions
            let known = Set(text.otherLines)
            text.otherLines += other.otherLines.filter { !known.contains($0) }
            names.append(name)
        }
        return LoadResult(text: text, own: .missing(others: names))
    }

    /// Other nodes' files, newest first.
    ///
    /// A file older than the newest by more than the tombstone retention is skipped, since it could resurrect cleared
    /// overrides.
    private func others() -> [String] {
        var files: [(name: String, written: Int)] = []
        for name in FileOperations.names(in: self.folder) {
            var status = stat()
            guard name.hasPrefix(self.prefix), name.hasSuffix(Self.suffix),
                stat("\(self.folder)/\(name)", &status) == 0, status.st_mode & S_IFMT == S_IFREG
            else { continue }
            files.append((name, status.st_mtim.tv_sec))
        }
        let memory = Int(GossipSettings().tombstoneMemory / .seconds(1))
        let last = files.map(\.written).max() ?? 0
        return files.filter { last - $0.written < memory }
            .sorted { ($1.written, $0.name) < ($0.written, $1.name) }
            .prefix(Self.othersMax).map(\.name)
    }
}
