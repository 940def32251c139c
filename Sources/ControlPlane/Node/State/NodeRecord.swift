import Base
import Glibc
import Gossip

/// The file `node-NAME.txt`, which says to which cluster the state files of that node name belong, and how new they are.
struct NodeRecord: Sendable {
    private static let framing: LineFraming = LineFraming(header: "apus node 1") {
        String(HashMixer.hash(String(decoding: $0, as: UTF8.self)), radix: 16)
    }

    /// The cluster's name, or nil for a standalone node.
    var clusterName: String?
    /// The IDs of the cluster's keys; empty without encryption.
    var keyIDs: [String] = []
    /// The time since 1970 at which the node took over from stopped nodes in its directory, if it has.
    var adoptedAt: Duration?
    /// A time since 1970 up to which the node's files include the other names' state.
    ///
    /// It orders the names whatever their files' times. Nil in a record without a `current` line, as while an adoption is
    /// incomplete.
    var currentAt: Duration?
    /// Whether the record's file still has the modification time that it was given, which a restore may not keep.
    ///
    /// Nil in a record without a `written` line.
    private(set) var hasOriginalTime: Bool?

    init(clusterName: String? = nil) { self.clusterName = clusterName }

    /// Whether both nodes are cluster members, and their clusters have different names.
    func hasOtherClusterName(than other: NodeRecord) -> Bool {
        self.clusterName != nil && other.clusterName != nil && self.clusterName != other.clusterName
    }

    /// Whether both nodes are standalone, or can form a cluster.
    func isSameCluster(as other: NodeRecord) -> Bool {
        self.clusterName == other.clusterName
            && (self.keyIDs == other.keyIDs || self.keyIDs.contains(where: other.keyIDs.contains))
    }

    /// Returns a node's record, or nil if it is damaged or missing; blocks.
    static func read(node: String, in directory: String) -> NodeRecord? {
        let file: StateFile = self.file(node: node, in: directory)
        let outcome: StateFile.Outcome<NodeRecord> = file.load(isReadOnly: true) {
            var record: NodeRecord = NodeRecord()
            for line in try self.framing.decode($0) {
                let words: [String] = String(decoding: line, as: UTF8.self).split(separator: " ").map(String.init)
                let time: Duration? = words.last.flatMap { Int($0) }.map { .milliseconds($0) }
                switch words.first {
                case "cluster": record.clusterName = words.dropFirst().first.flatMap(PercentEncoding.decode)
                case "keys": record.keyIDs = Array(words.dropFirst())
                case "adopted": record.adoptedAt = time
                case "current": record.currentAt = time
                case "written": record.hasOriginalTime = time == DirectoryCopy.modificationTime(ofFile: file.path)
                default: break
                }
            }
            return record
        }
        guard case .loaded(let record) = outcome else { return nil }
        return record
    }

    /// Saves the record unless it is saved already, and returns an error message on failure; blocks.
    func write(node: String, in directory: String) -> String? {
        guard self.lines != Self.read(node: node, in: directory)?.lines else { return nil }
        let file: StateFile = Self.file(node: node, in: directory)
        // Archives and some file systems keep only whole seconds.
        let now: timespec = timespec(tv_sec: Int(WallClock.unixMilliseconds / 1_000), tv_nsec: 0)
        let lines: [String] = self.lines + ["written \(now.tv_sec * 1_000)"]
        let error: String? = file.replace(with: Self.framing.encode(lines.map { Array($0.utf8) }), isPrivate: false)
        if error == nil { utimensat(AT_FDCWD, file.path, [now, now], 0) }
        return error
    }

    private var lines: [String] {
        func milliseconds(_ time: Duration) -> Int { Int(exactly: (time / .milliseconds(1)).rounded()) ?? .max }
        let lines: [String?] = [
            self.clusterName.map { "cluster \(PercentEncoding.encode($0))" },
            self.keyIDs.isEmpty ? nil : "keys \(self.keyIDs.joined(separator: " "))",
            self.adoptedAt.map { "adopted \(milliseconds($0))" },
            self.currentAt.map { "current \(milliseconds($0))" },
        ]
        return lines.compactMap(\.self)
    }

    static func file(node: String, in directory: String) -> StateFile {
        let path: String = StateFile.path("node", node: node, suffix: ".txt", in: directory)
        return StateFile(path: path, maxSize: 4_096, ifUnreadable: .protect)
    }
}

extension KeyRing {
    var keyIDs: [String] { self.keys.map(\.id.description) }
}
