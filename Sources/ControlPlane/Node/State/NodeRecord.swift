import Base
import Gossip

/// The file `node-NAME.txt`, which says to which cluster the state files of that node name belong.
struct NodeRecord: Sendable, Equatable {
    private static let framing: LineFraming = LineFraming(header: "apus node 1") {
        String(HashMixer.hash(String(decoding: $0, as: UTF8.self)), radix: 16)
    }

    /// The cluster's name, or nil for a standalone node.
    var clusterName: String?
    /// The IDs of the cluster's keys; empty without encryption.
    var keyIDs: [String] = []
    /// The time since 1970 at which the node took over from stopped nodes in its directory, if it has.
    var adoptedAt: Duration?

    /// Whether both nodes are cluster members, and their clusters have different names.
    func hasOtherClusterName(than other: NodeRecord) -> Bool {
        self.clusterName != nil && other.clusterName != nil && self.clusterName != other.clusterName
    }

    /// Whether both nodes are standalone, or can form a cluster.
    func isSameCluster(as other: NodeRecord) -> Bool {
        self.clusterName == other.clusterName
            && (self.keyIDs == other.keyIDs || self.keyIDs.contains(where: other.keyIDs.contains))
    }

    /// Returns a node's record, or nil if it is damaged or the node ran a release that writes none; blocks.
    static func read(node: String, in directory: String) -> NodeRecord? {
        let outcome: StateFile.Outcome<NodeRecord> = self.file(node: node, in: directory).load(isReadOnly: true) {
            var record: NodeRecord = NodeRecord()
            for line in try self.framing.decode($0) {
                let words: [String] = String(decoding: line, as: UTF8.self).split(separator: " ").map(String.init)
                switch words.first {
                case "cluster": record.clusterName = words.dropFirst().first.flatMap(PercentEncoding.decode)
                case "keys": record.keyIDs = Array(words.dropFirst())
                case "adopted": record.adoptedAt = words.last.flatMap { Int($0) }.map { .milliseconds($0) }
                default: break
                }
            }
            return record
        }
        guard case .loaded(let record) = outcome else { return nil }
        return record
    }

    /// Saves the record unless it is saved already; blocks.
    ///
    /// A failure is not reported, because the node's other writes to the directory report theirs.
    func write(node: String, in directory: String) {
        guard self != Self.read(node: node, in: directory) else { return }
        let lines: [String?] = [
            self.clusterName.map { "cluster \(PercentEncoding.encode($0))" },
            self.keyIDs.isEmpty ? nil : "keys \(self.keyIDs.joined(separator: " "))",
            self.adoptedAt.map { "adopted \(Int($0 / .milliseconds(1)))" },
        ]
        let bytes: [UInt8] = Self.framing.encode(lines.compactMap { $0.map { Array($0.utf8) } })
        _ = Self.file(node: node, in: directory).replace(with: bytes, isPrivate: false)
    }

    private static func file(node: String, in directory: String) -> StateFile {
        let path: String = StateFile.path("node", node: node, suffix: ".txt", in: directory)
        return StateFile(path: path, maxSize: 4_096, ifUnreadable: .protect)
    }
}

extension KeyRing {
    var keyIDs: [String] { self.keys.map(\.id.description) }
}
