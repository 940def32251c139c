import ApusConfiguration
import HTTPWire

/// Recognizes the source of scripts and copies of it, such as `wp-config.php.bak`, by the file name.
struct ScriptSourceRule {
    private static let compressionSuffixes: [[UInt8]] = [".br", ".bz2", ".gz", ".xz", ".zst"].map { Array($0.utf8) }

    /// The lowercase extensions of source files, each with its dot.
    private let sourceExtensions: [[UInt8]]
    /// The extensions of scripts that a FastCGI pool runs, which `types` cannot publish.
    private let scriptExtensions: [[UInt8]]
    /// The bits of the source extensions' first letters, which rule out most names at once.
    private let initials: UInt32
    private let mediaTypes: MediaTypeTable

    init(_ files: Route.Files, mediaTypes: MediaTypeTable) {
        self.scriptExtensions = files.hiddenExtensions.map { $0.map(ASCII.lowercased) }
        self.sourceExtensions = Array(Route.Files.phpExtensions.union(self.scriptExtensions + [Array(".inc".utf8)]))
        self.initials = self.sourceExtensions.reduce(0) { $0 | ($1.dropFirst().first.map(Self.bit) ?? .max) }
        self.mediaTypes = mediaTypes
    }

    /// Whether the file must not be served.
    func hides(_ path: [UInt8]) -> Bool {
        let start: Int = path.lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0
        guard path.withUnsafeBytes({ self.hasSourceExtension(UnsafeRawBufferPointer(rebasing: $0[start...])) }) else {
            return false
        }
        var name: [UInt8] = path[start...].map(ASCII.lowercased)
        while let suffix = Self.compressionSuffixes.first(where: { name.suffix($0.count).elementsEqual($0) }) {
            name.removeLast(suffix.count)
        }
        // A known type marks an asset, such as `jquery.php.js`.
        return self.scriptExtensions.contains { name.suffix($0.count).elementsEqual($0) }
            || self.mediaTypes.knownType(of: name) == nil
    }

    /// Whether the name has a source extension anywhere, followed by neither a letter nor a digit.
    private func hasSourceExtension(_ name: UnsafeRawBufferPointer) -> Bool {
        for dot in name.indices where name[dot] == UInt8(ascii: ".") {
            guard dot + 1 < name.count, self.initials & Self.bit(name[dot + 1]) != 0 else { continue }
            for suffix in self.sourceExtensions {
                let end: Int = dot + suffix.count
                guard end == name.count || end < name.count && !Self.isWord(ASCII.lowercased(name[end])) else {
                    continue
                }
                let text = UnsafeRawBufferPointer(rebasing: name[dot..<end])
                if suffix.withUnsafeBytes({ ASCII.equals(text, lowercase: $0) }) { return true }
            }
        }
        return false
    }

    /// Returns the same bit for both cases of a letter.
    private static func bit(_ byte: UInt8) -> UInt32 { 1 << (byte & 31) }

    private static func isWord(_ byte: UInt8) -> Bool {
        byte &- UInt8(ascii: "a") < 26 || byte &- UInt8(ascii: "0") < 10
    }
}
