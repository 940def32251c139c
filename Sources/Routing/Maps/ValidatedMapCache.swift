import ApusConfiguration
import Base
import Synchronization

/// A map file's path and key matching mode.
struct MapFile: Equatable {
    let path: String
    let kind: ValueMap.Kind
    let ignoresCase: Bool
}

/// Caches map files between validating and applying a configuration, because large ones take seconds to load.
package final class ValidatedMapCache: Sendable {
    /// The process-wide cache.
    package static let shared = ValidatedMapCache()

    private struct Entry {
        let file: MapFile
        let stamp: FileStamp
        let index: MapIndex
    }

    private let entries = Mutex<[Entry]>([])

    func store(_ index: MapIndex, of file: MapFile, _ stamp: FileStamp) {
        // Do not cache a file that may still be being written: its contents can change without its ``FileStamp``
        // changing.
        guard !stamp.isRecentlyModified else { return }
        self.entries.withLock { entries in
            entries.removeAll { $0.file == file }
            entries.append(Entry(file: file, stamp: stamp, index: index))
        }
    }

    /// The cached index of a file; nil if there is none or the file has changed.
    func index(of file: MapFile) -> MapIndex? {
        let entry = self.entries.withLock { entries in entries.first { $0.file == file } }
        return entry.flatMap { $0.stamp == FileStamp(path: file.path) ? $0.index : nil }
    }

    /// Clears the cache once the configuration has been applied or rejected.
    package func removeAll() { self.entries.withLock { $0 = [] } }
}
