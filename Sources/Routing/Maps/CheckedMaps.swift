import ApusConfiguration
import Base
import Synchronization

/// A file of a map, and how its keys are compared.
struct MapFile: Equatable {
    let path: String
    let kind: ValueMap.Kind
    let ignoresCase: Bool
}

/// Files of maps that were read to check a configuration, until it is used: reading a large one takes seconds.
package final class CheckedMaps: Sendable {
    /// Those of the process.
    package static let shared = CheckedMaps()

    private struct Entry {
        let file: MapFile
        let stamp: FileStamp
        let index: MapIndex
    }

    private let entries = Mutex<[Entry]>([])

    func keep(_ index: MapIndex, of file: MapFile, _ stamp: FileStamp) {
        // A file that is still being written may change without another stamp.
        guard !stamp.isFresh else { return }
        self.entries.withLock { entries in
            entries.removeAll { $0.file == file }
            entries.append(Entry(file: file, stamp: stamp, index: index))
        }
    }

    /// What was read of a file, which has not changed since; nil where there is nothing.
    func index(of file: MapFile) -> MapIndex? {
        let entry = self.entries.withLock { entries in entries.first { $0.file == file } }
        return entry.flatMap { $0.stamp == FileStamp(path: file.path) ? $0.index : nil }
    }

    /// Frees all: the configuration is in use now, or was refused.
    package func forget() { self.entries.withLock { $0 = [] } }
}
