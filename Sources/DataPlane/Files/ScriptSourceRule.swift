import ApusConfiguration
import HTTPWire

/// Recognizes the source of scripts and copies of it, such as `wp-config.php.bak`, by the file name.
struct ScriptSourceRule {
    private static let compressionSuffixes: [[UInt8]] = [".br", ".bz2", ".gz", ".xz", ".zst"].map { Array($0.utf8) }

    /// The lowercase extensions of source files, each with its dot.
    private let sourceExtensions: [[UInt8]]
    /// The extensions of scripts that a FastCGI pool runs, which `types` cannot publish.
    private let scriptExtensions: [[UInt8]]
    private let mediaTypes: MediaTypeTable

    init(_ files: Route.Files, mediaTypes: MediaTypeTable) {
        self.scriptExtensions = files.hiddenExtensions.map { $0.map(ASCII.lowercased) }
        self.sourceExtensions = Array(Route.Files.phpExtensions.union(self.scriptExtensions + [Array(".inc".utf8)]))
        self.mediaTypes = mediaTypes
    }

    /// Whether the file must not be served.
    func hides(_ path: [UInt8]) -> Bool {
        let start: Int = path.lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0
        var name: [UInt8] = path[start...].map(ASCII.lowercased)
        guard self.hasSourceExtension(name) else { return false }
        while let suffix = Self.compressionSuffixes.first(where: { name.suffix($0.count).elementsEqual($0) }) {
            name.removeLast(suffix.count)
        }
        // A known type marks an asset, such as `jquery.php.js`.
        return self.scriptExtensions.contains { name.suffix($0.count).elementsEqual($0) }
            || self.mediaTypes.knownType(of: name) == nil
    }

    /// Whether the name has a source extension anywhere, followed by neither a letter nor a digit.
    private func hasSourceExtension(_ name: [UInt8]) -> Bool {
        name.indices.contains { dot in
            name[dot] == UInt8(ascii: ".")
                && self.sourceExtensions.contains {
                    name[dot...].starts(with: $0)
                        && !name.dropFirst(dot + $0.count).prefix(1).contains(where: Self.isWord)
                }
        }
    }

    private static func isWord(_ byte: UInt8) -> Bool {
        byte &- UInt8(ascii: "a") < 26 || byte &- UInt8(ascii: "0") < 10
    }
}
