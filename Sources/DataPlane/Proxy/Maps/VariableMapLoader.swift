import ApusConfiguration
import Base
import Logging
import NIOConcurrencyHelpers
import Routing

/// A map file that is reloaded when it changes.
final class WatchedVariableMapFile: ReloadableFromFiles {
    let changeTracker: FileChangeTracker
    let table: VariableMapTable
    private let tableConfiguration: VariableMapDefinition.Table
    private let ignoresCase: Bool

    /// Loads the map file, blocking the calling thread.
    init(_ source: VariableMapDefinition.Table, path: String, ignoresCase: Bool) throws {
        self.tableConfiguration = source
        self.ignoresCase = ignoresCase
        self.changeTracker = FileChangeTracker([path])
        self.table = try VariableMapTable(source, ignoresCase: ignoresCase)
    }

    func load() throws { try self.table.load() }

    /// Whether this file was loaded for the given table source, with the same case sensitivity as `map`.
    func isFile(forTable source: VariableMapDefinition.Table, of map: VariableMapDefinition) -> Bool {
        self.tableConfiguration == source && self.ignoresCase == map.ignoresCase
    }
}

/// Builds the lookup tables configured as `maps`, and reloads their files when they change.
final class VariableMapLoader: Sendable {
    private struct State {
        var files: [WatchedVariableMapFile] = []
        var current: CompiledVariableMaps?
    }

    private let state = NIOLockedValueBox(State())

    /// The compiled maps of the most recently loaded configuration, or nil if it has none.
    var currentMaps: CompiledVariableMaps? { self.state.withLockedValue { $0.current } }

    /// Builds the maps of a new configuration.
    ///
    /// Blocks on file I/O. Files shared with the previous configuration are read only if they have changed.
    func loadMaps(_ configuration: Configuration) throws {
        defer { ParsedVariableMapFileCache.shared.removeAll() }
        var files = self.state.withLockedValue { $0.files }
        for file in files { _ = file.reloadIfChanged() }
        let maps = try configuration.maps.compactMap { map in
            let tables = try map.tables.map { source in
                guard case .file(let path) = source.source else {
                    return try VariableMapTable(source, ignoresCase: map.ignoresCase)
                }
                if let same = files.first(where: { $0.isFile(forTable: source, of: map) }) { return same.table }
                files.append(try WatchedVariableMapFile(source, path: path, ignoresCase: map.ignoresCase))
                return files[files.count - 1].table
            }
            return CompiledVariableMap(map, tables: tables)
        }
        self.state.withLockedValue { $0 = State(files: files, current: CompiledVariableMaps(maps)) }
    }

    /// Stops watching the files that the active configuration does not use.
    func stopWatchingFiles(notUsedBy configuration: Configuration) {
        self.state.withLockedValue { state in
            state.files.removeAll { file in
                !configuration.maps.contains { map in map.tables.contains { file.isFile(forTable: $0, of: map) } }
            }
        }
    }

    /// Reloads changed files in the background and logs the result.
    ///
    /// An invalid file leaves its map unchanged.
    func reloadChangedFiles(_ logger: Logger) {
        for file in self.state.withLockedValue({ $0.files }) {
            file.reloadInBackground { result in
                var metadata: Logger.Metadata = ["file": "\(file.table.path ?? "")"]
                switch result {
                case .none: break
                case .reloaded: logger.notice("map reloaded", metadata: metadata)
                case .rejected(let reason):
                    metadata["reason"] = "\(reason)"
                    logger.error("failed to reload map file; keeping the previous entries", metadata: metadata)
                }
            }
        }
    }
}
