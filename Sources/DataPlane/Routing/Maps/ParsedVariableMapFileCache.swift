import ApusConfiguration
import Base
import Synchronization

/// A map file's path and key matching mode.
struct VariableMapFile: Equatable {
    let path: String
    let kind: VariableMapDefinition.Kind
    let ignoresCase: Bool
}

/// Caches map files between validating and applying a configuration, because large ones take seconds to load.
package final class ParsedVariableMapFileCache: Sendable {
    /// The process-wide cache of validated map files.
    package static let shared = ParsedVariableMapFileCache()

    private struct Entry {
        let file: VariableMapFile
        let stamp: FileChangeStamp
        let index: VariableMapLookupIndex
    }

    private let entries = Mutex<[Entry]>([])

    func store(_ index: VariableMapLookupIndex, of file: VariableMapFile, _ stamp: FileChangeStamp) {
        // Do not cache a file modified within the last second: a further write might leave its size and timestamps
        // unchanged and go unnoticed.
        guard !stamp.isRecentlyModified else { return }
        self.entries.withLock { entries in
            entries.removeAll { $0.file == file }
            entries.append(Entry(file: file, stamp: stamp, index: index))
        }
    }

    /// The cached lookup table of a map file; nil if none is cached or the file has changed.
    func index(of file: VariableMapFile) -> VariableMapLookupIndex? {
        let entry = self.entries.withLock { entries in entries.first { $0.file == file } }
        return entry.flatMap { $0.stamp == FileChangeStamp(path: file.path) ? $0.index : nil }
    }

    /// Discards the map files cached during validation, once the configuration has been applied or rejected.
    package func removeAll() { self.entries.withLock { $0 = [] } }
}
