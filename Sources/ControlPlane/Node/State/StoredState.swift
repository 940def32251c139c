import Base
import Glibc

/// A file or directory that holds one node name's copy of a ``SharedStateKind``.
struct StoredState: Sendable {
    let kind: SharedStateKind
    /// The entry's name in the state directory.
    let fileName: String
    /// The part of the name before the node's name.
    let stem: String
    let node: String
    /// The time since 1970 at which the state was last written.
    let writtenAt: Duration

    /// Lists the stored state of all node names, newest first; blocks.
    static func list(in directory: String) -> [StoredState] {
        FileOperations.entryNames(in: directory).flatMap { name in
            SharedStateKind.allCases.compactMap { StoredState(name, kind: $0, in: directory) }
        }
        .sorted { ($1.writtenAt, $0.fileName) < ($0.writtenAt, $1.fileName) }
    }

    private init?(_ fileName: String, kind: SharedStateKind, in directory: String) {
        guard var stem = kind.prefixes.first(where: { fileName.hasPrefix("\($0)-") }), fileName.hasSuffix(kind.suffix)
        else { return nil }
        var paths: [String] = ["\(directory)/\(fileName)"]
        switch kind.declaration.storage {
        case .snapshots: stem += "-" + fileName.dropFirst(stem.count + 1).prefix { $0 != "-" }
        case .directory(_, let indexes): paths = indexes.map { "\(directory)/\(fileName)/\($0)" }
        case .none, .merged, .table: break
        }
        guard let node = PercentEncoding.decode(String(fileName.dropFirst(stem.count + 1).dropLast(kind.suffix.count))),
            let writtenAt = paths.compactMap(DirectoryCopy.modificationTime).max()
        else { return nil }
        (self.kind, self.fileName, self.stem, self.node, self.writtenAt) = (kind, fileName, stem, node, writtenAt)
    }

    /// Whether a node with a new name reads this file in place, together with those of the other names.
    var isMerged: Bool { if case .merged = self.kind.declaration.storage { true } else { false } }

    /// Copies the state to another node name, and returns an error message on failure; blocks.
    func copy(toNode node: String, in directory: String) -> String? {
        let source: String = "\(directory)/\(self.fileName)"
        let target: String = StateFile.path(self.stem, node: node, suffix: self.kind.suffix, in: directory)
        if case .directory(_, let indexes) = self.kind.declaration.storage {
            return DirectoryCopy.create(target, from: source, indexes: indexes)
        }
        guard let error = DirectoryCopy.copyFile(source, to: target) else { return nil }
        // A link needs no space on a full disk. It lasts until the first write, which replaces a linked file.
        let temporary: String = target + ".link"
        defer { unlink(temporary) }
        return link(source, temporary) == 0 && rename(temporary, target) == 0 ? nil : error
    }
}
