import Base

/// A file of tokens: one a line, where empty lines and those that begin with `#` do not count.
///
/// Several tokens let clients change to a new one at different times. No error shows anything of the file's content.
package enum TokenFile {
    /// Tokens that a file may have.
    private static let countMax = 16
    /// Bytes of a token: with it a request's head stays below its limit.
    private static let sizeMax = 1_024
    /// Bytes of a file: room for all its tokens and for comments.
    private static let fileSizeMax = 1 << 20

    /// Why a file cannot be used, with a remedy.
    package struct Fault: Error, Equatable, CustomStringConvertible {
        /// One line that begins with the file, and the number of a line where one is to blame.
        package var description: String
    }

    /// Reads a file.
    ///
    /// - Parameter path: Where it is.
    /// - Returns: At least one token; the first is the one that commands send.
    /// - Throws: What is wrong with it.
    package static func read(at path: String) throws(Fault) -> [String] {
        let bytes: [UInt8]
        do throws(FileFailure) {
            bytes = try NamedFile(path: path, sizeMax: fileSizeMax).bytes
        } catch {
            let remedy = if case .system = error { "" } else { "; name a file that holds tokens" }
            throw Fault(description: "\(path): cannot be read: \(error.text)\(remedy)")
        }
        guard bytes.count <= fileSizeMax else {
            throw Fault(description: "\(path): is larger than \(fileSizeMax >> 10) KiB; name a file that holds tokens")
        }
        return try tokens(in: bytes, of: path)
    }

    static func tokens(in bytes: [UInt8], of path: String) throws(Fault) -> [String] {
        var tokens: [String] = []
        for (index, line) in bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).enumerated() {
            let text = trimmed(line)
            guard let first = text.first, first != UInt8(ascii: "#") else { continue }
            guard text.count <= sizeMax, text.allSatisfy({ (0x21...0x7E).contains($0) }) else {
                let rule = "a token is 1 to \(sizeMax) letters, digits and signs without spaces"
                throw Fault(description: "\(path):\(index + 1): \(rule), and stands alone in its line")
            }
            tokens.append(String(decoding: text, as: UTF8.self))
        }
        guard !tokens.isEmpty else {
            throw Fault(description: "\(path): holds no token; put one there, such as apus keygen prints")
        }
        guard tokens.count <= countMax else {
            throw Fault(description: "\(path): must have at most \(countMax) tokens, got \(tokens.count)")
        }
        return tokens
    }

    private static func trimmed(_ line: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        let isSpace = { (byte: UInt8) in byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t") || byte == 0x0D }
        var line = line.drop(while: isSpace)
        while let last = line.last, isSpace(last) { line.removeLast() }
        return line
    }
}
