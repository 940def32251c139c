package import NIOSSL

/// Repairs PEM text that was pasted or concatenated, since BoringSSL silently skips blocks that it does not recognize.
enum PEMNormalizer {
    private static let dashes = Array("-----".utf8)

    /// Returns the text in ASCII without indentation, with each `BEGIN` and `END` boundary on its own line.
    ///
    /// A boundary after other text, such as the `#` of a comment, is left as it is.
    static func normalized(_ bytes: [UInt8]) -> [UInt8] {
        // Drop NUL and non-ASCII bytes. Since PEM uses only ASCII characters, this removes byte order marks and
        // converts any UTF-16 parts to ASCII.
        let ascii = bytes.filter { $0 > 0 && $0 < 0x80 }
        let (space, newline) = (UInt8(ascii: " "), UInt8(ascii: "\n"))
        var output: [UInt8] = []
        output.reserveCapacity(ascii.count + 1)
        func appendLine(_ line: ArraySlice<UInt8>) {
            guard let last = line.lastIndex(where: { $0 > space }) else { return }
            output += line[...last]
            output.append(newline)
        }
        for indented in ascii.split(whereSeparator: { $0 == newline || $0 == UInt8(ascii: "\r") }) {
            let line = indented.drop { $0 <= space }
            guard line.starts(with: "-----BEGIN ".utf8) || line.starts(with: "-----END ".utf8) else {
                appendLine(line)
                continue
            }
            for part in line.split(separator: UInt8(ascii: "-")) {
                if part.starts(with: "BEGIN ".utf8) || part.starts(with: "END ".utf8) {
                    output += self.dashes + Array(part) + self.dashes
                    output.append(newline)
                } else if part.contains(UInt8(ascii: "#")) {
                    break
                } else {
                    for word in part.split(separator: space) { appendLine(word) }
                }
            }
        }
        return output
    }
}

extension NIOSSLCertificate {
    /// Parses the certificates of PEM text, whatever its encoding, indentation and line endings.
    package static func all(inPEM bytes: [UInt8]) throws -> [NIOSSLCertificate] {
        try self.fromPEMBytes(PEMNormalizer.normalized(bytes))
    }
}
