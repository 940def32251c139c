import Base
import Glibc
import Gossip

/// The file in which a node saves its decisions of one kind, beside those of other nodes; all functions block.
struct DecisionFile: Sendable {
    struct Found: Equatable, Sendable {
        /// The state of the node's own file.
        enum Own: Equatable, Sendable {
            case read
            /// There is none, and these files of other nodes were read in its place.
            case missing(others: [String])
            /// Its contents are damaged, and it was moved to this path.
            case damaged(movedTo: String)
            /// It cannot be read, for this reason, and is left as it is.
            case unreadable(String)
        }

        var text = DecisionText()
        var own = Own.missing(others: [])
    }

    /// The most files of other nodes that are read; there is one for each name under which a node made decisions.
    private static let othersMax = 100
    private static let suffix = ".txt"

    let kind: Decision.Kind
    let path: String
    private let folder: String
    private var prefix: String { "\(self.kind.rawValue)-" }

    /// The file of a node of this name, which is encoded so that the path cannot lead out of the folder.
    init(_ kind: Decision.Kind, in folder: String, nodeName: String) {
        self.kind = kind
        self.folder = folder
        self.path = "\(folder)/\(kind.rawValue)-\(PercentText.encode(nodeName))\(Self.suffix)"
    }

    /// Reads the decisions from before the start.
    ///
    /// `isHeir`: Whether those of other nodes count where there is no own file.
    func read(isHeir: Bool) -> Found {
        do throws(FileFailure) {
            let bytes = try NamedFile(path: self.path, sizeMax: DecisionText.sizeMax).bytes
            guard bytes.count <= DecisionText.sizeMax else {
                return Found(own: .unreadable("it is larger than \(DecisionText.sizeMax >> 20) MiB"))
            }
            return self.found(bytes)
        } catch {
            guard error.isMissing else { return Found(own: .unreadable(error.text)) }
            return isHeir ? self.readOthers() : Found()
        }
    }

    /// Replaces the contents of the node's own file.
    ///
    /// - Parameters:
    ///   - text: The new contents.
    ///   - isGuarded: Whether the file could not be read, and must not be replaced while it is there.
    /// - Returns: Why that did not work; nil when it is on disk.
    func write(_ text: DecisionText, isGuarded: Bool) -> String? {
        // Refuses if the file is there, or if that cannot be determined.
        if isGuarded, access(self.path, F_OK) == 0 || errno != ENOENT {
            return "\(self.path): it could not be read, and is left alone; mend or remove it, and restart the node"
        }
        do throws(FileBytes.Failure) {
            try FileBytes.replace(self.path, with: text.bytes(self.kind))
            return nil
        } catch {
            return "\(self.path): \(error.text)"
        }
    }

    private func found(_ bytes: [UInt8]) -> Found {
        do throws(DecisionText.Fault) {
            return Found(text: try DecisionText(bytes, self.kind), own: .read)
        } catch {
            switch error {
            case .later: return Found(own: .unreadable("only a later release understands it"))
            case .damaged:
                // Kept for an operator to examine, since the file will be written again.
                let path = self.path + ".damaged"
                FileBytes.move(self.path, to: path)
                return Found(own: .damaged(movedTo: path))
            }
        }
    }

    /// Reads other nodes' decisions in this folder without changing their files.
    private func readOthers() -> Found {
        var text = DecisionText()
        var names: [String] = []
        for name in self.others() {
            guard let bytes = try? NamedFile(path: "\(self.folder)/\(name)", sizeMax: DecisionText.sizeMax).bytes,
                let other = try? DecisionText(bytes, self.kind)
            else { continue }
            // Of two decisions about one subject, the gossip machine chooses the more recent one.
            text.decisions += other.decisions
            let known = Set(text.otherLines)
            text.otherLines += other.otherLines.filter { !known.contains($0) }
            names.append(name)
        }
        return Found(text: text, own: .missing(others: names))
    }

    /// The files of other nodes, the most recently written first.
    ///
    /// Decisions that were taken back are remembered for a limited time. A file that is older than the newest one by more than
    /// that time may hold decisions that were taken back later and then forgotten, so it is left out.
    private func others() -> [String] {
        var files: [(name: String, written: Int)] = []
        for name in FileBytes.names(in: self.folder) {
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
