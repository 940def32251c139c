package import ApusConfiguration
import Base
import Cluster
import Glibc
import Gossip
package import Logging
import Synchronization

/// A node's state directory, in which a node with a new name has adopted the files of earlier names.
///
/// A recreated container has a new hostname but its old volume. Other names' files are only read, because their nodes
/// may be running or may start again.
package final class StateDirectory: Sendable {
    /// The most files with one prefix that a node merges.
    private static let maxMergedFiles: Int = 100

    let problems: StateFileProblems = StateFileProblems()
    private let path: String
    private let nodeName: String
    private let clusterName: String?
    private let lock: StateDirectoryLock
    /// The other names' files that this node merges, newest first.
    private let merged: [StoredState]
    /// The node's record, while it cannot be saved.
    private let unsavedRecord: Mutex<NodeRecord?> = Mutex(nil)

    /// Locks the directory and adopts files; blocks, and must precede every other access to the node's files.
    package init(_ configuration: Configuration, instance: Int?, logger: Logger) {
        let path: String = configuration.node.stateDirectory
        let name: String = Node.nodeName(configuredName: configuration.node.name, instanceNumber: instance)
        (self.path, self.nodeName, self.clusterName) = (path, name, configuration.cluster?.name)
        self.lock = StateDirectoryLock(path)
        let isShared: Bool = self.lock.acquireAndDetectOtherNodes()
        var own: NodeRecord = NodeRecord(clusterName: configuration.cluster?.name)
        if case .keyFile(let file)? = configuration.cluster?.security {
            // Without its key, the node is about to exit.
            guard let ring = try? ClusterKeyFile.read(at: file) else {
                self.merged = []
                return
            }
            own.keyIDs = ring.keyIDs
        }
        let (stored, records): ([StoredState], [String: NodeRecord]) = StoredState.list(in: path)
        let policy: AdoptionPolicy = AdoptionPolicy(own: own, isInstance: instance != nil, isShared: isShared)
        let others: [StoredState] = stored.filter { $0.node != name && policy.allows($0, of: records[$0.node]) }
        self.merged = Self.recent(others.filter(\.isMerged))
        let previous: NodeRecord? = NodeRecord.read(node: name, in: path)
        let files: [StoredState] = stored.filter { $0.node == name }
        // An empty file, so that a full disk does not make the node forget what it has yet to copy.
        let pending: FileBackedFlag = FileBackedFlag(directory: path, name: "adopting-\(PercentEncoding.encode(name))")
        let isNew: Bool = files.isEmpty && previous?.isSameCluster(as: own) != true
        let lastActive: Duration = [files.first?.currentAt, previous?.adoptedAt].latest
        let isSuperseded: Bool = others.map { records[$0.node]?.adoptedAt }.latest > lastActive
        let latest: Duration = (records.values.map(\.adoptedAt) + [stored.first?.currentAt, lastActive]).latest
        // The clock may have stepped back.
        let now: Duration = max(.milliseconds(WallClock.unixMilliseconds), latest + .milliseconds(1))
        (own.adoptedAt, own.currentAt) = (previous?.adoptedAt, isNew ? now : previous?.currentAt ?? lastActive)
        // Any other name keeps what it has, or state that an operator has deleted would return.
        if !others.isEmpty, isNew || isSuperseded || pending.exists {
            try? pending.setExists(true)
            let isComplete: Bool = self.copy(Self.newest(of: others, newerThan: files), logger: logger)
            if isComplete { try? pending.setExists(false) }
            if !isShared { (own.adoptedAt, own.currentAt) = (now, now) }
            if !isComplete { own.currentAt = nil }
        }
        self.saveRecord { $0 = own }
    }

    /// The names of the other nodes' files that this node merges with its own state of this kind.
    func adoptedFiles(of kind: SharedStateKind) -> [String] { self.merged.filter { $0.kind == kind }.map(\.fileName) }

    /// Records rotated cluster keys in the background, so that the next name still recognizes this node's files.
    func recordKeys(_ ring: KeyRing) {
        BlockingQueue.stateDirectory.submit { self.saveRecord { $0.keyIDs = ring.keyIDs } }
    }

    /// Changes and saves the node's record; blocks.
    private func saveRecord(_ change: (inout NodeRecord) -> Void) {
        self.unsavedRecord.withLock { unsaved in
            let saved: NodeRecord? = NodeRecord.read(node: self.nodeName, in: self.path)
            var record: NodeRecord = unsaved ?? saved ?? NodeRecord(clusterName: self.clusterName)
            change(&record)
            let error: String? = record.write(node: self.nodeName, in: self.path)
            unsaved = error == nil ? nil : record
            // A node may run without a writable directory, as long as it has no state to save.
            let isNeeded: Bool = saved != nil || access(self.path, W_OK) == 0
            let file: StateFile = NodeRecord.file(node: self.nodeName, in: self.path)
            self.problems.record(isNeeded ? error : nil, for: file.path) { [weak self] in self?.saveRecord { _ in } }
        }
    }

    func unlock() { self.lock.release() }

    /// Copies files to this node's name, and returns whether all were copied.
    private func copy(_ files: [StoredState], logger: Logger) -> Bool {
        var copied: [String] = []
        for file in files {
            guard let error = file.copy(toNode: self.nodeName, in: self.path) else {
                copied.append(file.fileName)
                continue
            }
            let problem: String = "\(error); restart the node to adopt \(file.fileName)"
            self.problems.record(problem, for: "\(self.path)/\(file.fileName)")
            logger.error(
                "cannot adopt the state of an earlier node name",
                metadata: [
                    "file": "\(file.fileName)", "reason": "\(error)",
                    "remedy": "make node.state_directory writable or free space on its disk, and restart the node",
                ]
            )
        }
        if !copied.isEmpty {
            let names: String = copied.joined(separator: ", ")
            logger.notice("adopted the state of earlier node names", metadata: ["files": "\(names)"])
        }
        return copied.count == files.count
    }

    /// Returns the files to copy: the newest with each stem, unless the node's own is newer.
    private static func newest(of others: [StoredState], newerThan own: [StoredState]) -> [StoredState] {
        let ownTimes: [String: Duration] = Dictionary(own.map { ($0.stem, $0.currentAt) }, uniquingKeysWith: max)
        var seen: Set<String> = []
        return others.filter { file in
            guard seen.insert(file.stem).inserted else { return false }
            guard let time = ownTimes[file.stem] else { return !file.isMerged }
            // Certificates are merged in any case, but overrides only in place of the node's own.
            return file.currentAt > time && file.kind != .certificates
        }
    }

    /// Leaves out the files that trail the newest of their prefix by more than the time for which cleared overrides are
    /// remembered, since they could restore one.
    private static func recent(_ files: [StoredState]) -> [StoredState] {
        Dictionary(grouping: files, by: \.stem).values.flatMap { (group: [StoredState]) -> [StoredState] in
            let oldest: Duration = group[0].currentAt - GossipSettings().overrideTombstoneRetention
            return group.prefix(Self.maxMergedFiles).filter { $0.currentAt > oldest }
        }
    }
}

/// Decides which other names' files a node may adopt.
private struct AdoptionPolicy {
    let own: NodeRecord
    /// Whether the node is a numbered instance.
    let isInstance: Bool
    /// Whether another running node uses the directory.
    let isShared: Bool

    /// Whether a file may be adopted; `owner` is nil if its node left no record.
    func allows(_ file: StoredState, of owner: NodeRecord?) -> Bool {
        if owner?.hasOtherClusterName(than: self.own) == true { return false }
        // Even standalone instances share certificates, since each would otherwise order its own.
        if file.kind == .certificates || file.kind == .domains { return true }
        guard self.own.clusterName != nil else { return !self.isInstance && !self.isShared }
        // Overrides have always survived the replacement of all keys.
        guard let owner, !file.isMerged else { return true }
        return owner.clusterName == nil ? !self.isShared : owner.isSameCluster(as: self.own)
    }
}

extension [Duration?] {
    /// The latest of these times since 1970, or zero if there is none.
    fileprivate var latest: Duration { self.compactMap(\.self).max() ?? .zero }
}
