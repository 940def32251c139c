import Base

/// A file with one token per line, ignoring empty lines and `#` comments.
///
/// Multiple tokens allow gradual rotation. Errors never include the file's content.
package enum TokenFile {
    /// The maximum number of tokens in a file.
    private static let maxTokenCount = 16
    /// The maximum token size in bytes, which keeps the request head below its limit.
    private static let maxTokenSize = 1_024
    /// The maximum file size in bytes, with room for all tokens and comments.
    private static let maxFileSize = 1 << 20

    /// An unreadable or invalid token file.
    package struct LoadError: Error, Equatable, CustomStringConvertible {
        /// A one-line message with the file, the line number if any, and a remedy.
        package var description: String
    }

    /// Reads a token file.
    ///
    /// - Parameter path: The file's path.
    /// - Returns: At least one token. CLI commands send the first.
    /// - Throws: ``LoadError`` if the file is unreadable or invalid.
    package static func read(at path: String) throws(LoadError) -> [String] {
        let bytes: [UInt8]
        do throws(FileReadError) {
            bytes = try FileContents(path: path, maxSize: maxFileSize).bytes
        } catch {
            let remedy = if case .system = error { "" } else { "; specify a token file" }
            throw LoadError(description: "\(path): cannot be read: \(error.reason)\(remedy)")
        }
        guard bytes.count <= maxFileSize else {
            throw LoadError(description: "\(path): is larger than \(maxFileSize >> 10) KiB; specify a token file")
        }
        return try parseTokens(in: bytes, fromFile: path)
    }

    static func parseTokens(in bytes: [UInt8], fromFile path: String) throws(LoadError) -> [String] {
        guard let file = TextFile(bytes) else { throw LoadError(description: "\(path): \(TextFile.encodingError)") }
        var tokens: [String] = []
        for (index, line) in file.lines.enumerated() {
            let text = line.drop { " \t".utf8.contains($0) }
            guard let first = text.first, first != UInt8(ascii: "#") else { continue }
            guard text.count <= maxTokenSize, text.allSatisfy({ (0x21...0x7E).contains($0) }) else {
                let rule = "a token must be 1 to \(maxTokenSize) printable ASCII characters without spaces"
                throw LoadError(description: "\(path):\(index + 1): \(rule), one per line")
            }
            tokens.append(String(decoding: text, as: UTF8.self))
        }
        guard !tokens.isEmpty else {
            throw LoadError(description: "\(path): contains no token; generate one with apus keygen")
        }
        guard tokens.count <= maxTokenCount else {
            throw LoadError(description: "\(path): must have at most \(maxTokenCount) tokens, got \(tokens.count)")
        }
        return tokens
    }
}
