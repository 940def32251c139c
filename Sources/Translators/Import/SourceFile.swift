import Base

/// A configuration file to import.
struct SourceFile {
    /// The path as given on the command line or in an include.
    let name: String
    let bytes: [UInt8]
    /// The text, with U+FFFD in place of invalid bytes, which are allowed only in comments.
    let text: String

    init(name: String, bytes: [UInt8]) throws(Importer.Failure) {
        guard let file = TextFile(bytes) else { throw .encodingError(at: FilePosition(file: name, line: 1)) }
        (self.name, self.bytes, self.text) = (name, bytes, file.lossyText)
    }

    /// Throws if a directive has invalid bytes, since a rule made from it would never match.
    static func requireDecoded(_ words: [String], at position: FilePosition) throws(Importer.Failure) {
        for word in words where word.hasReplacedBytes { throw .encodingError(at: position) }
    }
}

extension Importer.Failure {
    fileprivate static func encodingError(at position: FilePosition) -> Self {
        Self(lines: ["\(position.file):\(position.line): error: \(TextFile.encodingError)"])
    }
}

extension String {
    /// Whether decoding replaced invalid bytes in the string.
    var hasReplacedBytes: Bool { contains("\u{FFFD}") }
}
