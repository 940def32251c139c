package import ApusConfiguration
import Base
import Synchronization

/// One table of a map, defined inline or in a file that can be reloaded at any time.
package final class VariableMapTable: Sendable {
    /// The maximum size of a map file in bytes, enough for a few million entries.
    static let maxFileSize = 64 << 20

    private let kind: VariableMapDefinition.Kind
    private let ignoresCase: Bool
    private let index: Mutex<VariableMapLookupIndex>
    /// The number of times the map's entries have been reloaded.
    private let reloadCount = Atomic<Int>(0)
    /// The file path; nil for inline entries.
    package let path: String?

    /// Builds the table, blocking if it reads a file.
    ///
    /// - Throws: ``VariableMapLoadError`` for invalid entries.
    package init(_ table: VariableMapDefinition.Table, ignoresCase: Bool) throws(VariableMapLoadError) {
        self.kind = table.kind
        self.ignoresCase = ignoresCase
        switch table.source {
        case .file(let path):
            self.path = path
            self.index = Mutex(
                try Self.cachedOrParsedIndex(
                    of: VariableMapFile(path: path, kind: table.kind, ignoresCase: ignoresCase)
                )
            )
        case .entries(let entries):
            self.path = nil
            let entries = entries.map {
                VariableMapEntry(key: Array($0.key.utf8)[...], value: Array($0.value.utf8)[...], line: nil)
            }
            self.index = Mutex(try VariableMapLookupIndex(entries, table.kind, ignoresCase: ignoresCase))
        }
    }

    /// Whether the table's keys are regexes, which a lookup must try one by one.
    var usesRegexes: Bool { self.kind == .regex }
    /// A counter that changes whenever the entries may have changed.
    var version: Int { self.reloadCount.load(ordering: .acquiring) }

    /// The most recently loaded entries.
    var currentIndex: VariableMapLookupIndex { self.index.withLock { $0 } }

    /// Reloads the file, keeping the old entries if it throws.
    ///
    /// Blocks.
    package func load() throws(VariableMapLoadError) {
        guard let path = self.path else { return }
        let new = try Self.cachedOrParsedIndex(
            of: VariableMapFile(path: path, kind: self.kind, ignoresCase: self.ignoresCase)
        )
        self.index.withLock { $0 = new }
        self.reloadCount.add(1, ordering: .releasing)
    }

    /// Validates a map file and returns its problems, if any.
    ///
    /// The parsed file stays in ``ParsedVariableMapFileCache`` for building the table.
    package static func problems(inMapFile path: String, _ kind: VariableMapDefinition.Kind, ignoresCase: Bool)
        -> [ReferencedFileDiagnostic]
    {
        let file = VariableMapFile(path: path, kind: kind, ignoresCase: ignoresCase)
        do throws(VariableMapLoadError) {
            let (index, content, text) = try self.readAndParse(file)
            ParsedVariableMapFileCache.shared.store(index, of: file, FileChangeStamp(content.fileStatus))
            return text.encodingWarning(path: path).map { [ReferencedFileDiagnostic($0, isWarning: true)] } ?? []
        } catch {
            return [ReferencedFileDiagnostic(error.description)]
        }
    }

    private static func cachedOrParsedIndex(of file: VariableMapFile) throws(VariableMapLoadError)
        -> VariableMapLookupIndex
    {
        if let checked = ParsedVariableMapFileCache.shared.index(of: file) { return checked }
        return try self.readAndParse(file).index
    }

    private static func readAndParse(_ file: VariableMapFile) throws(VariableMapLoadError) -> (
        index: VariableMapLookupIndex, content: FileContents, text: TextFile
    ) {
        let path = file.path
        let content: FileContents
        do throws(FileReadError) {
            content = try FileContents(path: path, maxSize: self.maxFileSize, requiresRegularFile: true)
        } catch {
            throw VariableMapLoadError("\(path): cannot be read: \(error.reason)")
        }
        guard content.bytes.count <= self.maxFileSize else {
            throw VariableMapLoadError(
                "\(path): is larger than \(self.maxFileSize >> 20) MiB; split it into several map files"
            )
        }
        // A stored rollout may have NUL in a comment or key. The parser rejects it in values.
        guard let text = TextFile(content.bytes, allowsNUL: true) else {
            throw VariableMapLoadError("\(path): \(TextFile.encodingError)")
        }
        do throws(VariableMapLoadError) {
            let entries = try VariableMapFileParser.entries(of: text)
            return (try VariableMapLookupIndex(entries, file.kind, ignoresCase: file.ignoresCase), content, text)
        } catch {
            throw VariableMapLoadError("\(path):\(error.description)")
        }
    }
}

/// Parses HAProxy-style map files: a key, whitespace, and a value that runs to the end of the line.
enum VariableMapFileParser {
    /// An entry as offsets into its file, which takes a quarter of the memory of a ``VariableMapEntry``.
    private struct EntryOffsets {
        let key: Range<Int32>
        let value: Range<Int32>
        let line: Int32

        func entry(in bytes: [UInt8]) -> VariableMapEntry {
            VariableMapEntry(
                key: bytes[Int(self.key.lowerBound)..<Int(self.key.upperBound)],
                value: bytes[Int(self.value.lowerBound)..<Int(self.value.upperBound)],
                line: Int(self.line)
            )
        }
    }

    /// The entries of a file; empty lines and those that begin with `#` are left out.
    static func entries(of file: TextFile) throws(VariableMapLoadError) -> some Collection<VariableMapEntry> {
        let bytes: [UInt8] = file.bytes
        var positions: [EntryOffsets] = []
        for (index, line) in file.lines.enumerated() {
            if let position = self.locateKeyAndValue(in: line.indices, of: bytes, lineNumber: Int32(index + 1)) {
                try self.validateEntry(position.entry(in: bytes))
                positions.append(position)
            }
        }
        return positions.lazy.map { $0.entry(in: bytes) }
    }

    /// Finds the key and the value of a line; returns nil for an empty line or a comment.
    private static func locateKeyAndValue(in lineRange: Range<Int>, of bytes: [UInt8], lineNumber: Int32)
        -> EntryOffsets?
    {
        var start = lineRange.lowerBound
        let end = lineRange.upperBound
        while start < end, self.isSpace(bytes[start]) { start += 1 }
        guard start < end, bytes[start] != UInt8(ascii: "#") else { return nil }
        var keyEnd = start
        while keyEnd < end, !self.isSpace(bytes[keyEnd]) { keyEnd += 1 }
        var valueStart = keyEnd
        while valueStart < end, self.isSpace(bytes[valueStart]) { valueStart += 1 }
        return EntryOffsets(key: Int32(start)..<Int32(keyEnd), value: Int32(valueStart)..<Int32(end), line: lineNumber)
    }

    private static func validateEntry(_ entry: VariableMapEntry) throws(VariableMapLoadError) {
        if entry.value.isEmpty { throw VariableMapLoadError("has no value; add one after the key", in: entry) }
        if entry.value.contains(where: { $0 < 0x20 && $0 != 0x09 || $0 == 0x7F }) {
            throw VariableMapLoadError("has a value with control characters; remove them", in: entry)
        }
        guard entry.value.contains(UInt8(ascii: "$")) else { return }
        let template = Template(String(decoding: entry.value, as: UTF8.self))
        if let map = template.mapNames.first {
            throw VariableMapLoadError("references the map \(map); only inline values may reference maps", in: entry)
        }
    }

    private static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }
}
