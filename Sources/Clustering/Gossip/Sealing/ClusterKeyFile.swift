import Base

/// Parses cluster key files, which have `#` comments and one base64 key per line, starting with the key that encrypts
/// outgoing packets.
package enum ClusterKeyFile {
    /// The maximum file size in bytes.
    package static let maxFileBytes = 64 << 10

    /// Parses a key file, throwing all of its errors together.
    ///
    /// `fileName` is the name used in error messages.
    package static func parse(_ bytes: [UInt8], fileName: String) throws(KeyFileError) -> KeyRing {
        guard bytes.count <= maxFileBytes else {
            throw KeyFileError(file: fileName, issues: [.init(line: nil, problem: .tooLarge)])
        }
        guard let file = TextFile(bytes) else {
            throw KeyFileError(file: fileName, issues: [.init(line: nil, problem: .notText)])
        }
        var keys: [ClusterKey] = []
        var lines: [ClusterKeyID: Int] = [:]
        var failures: [KeyFileError.Issue] = []
        for (index, line) in file.lines.enumerated() {
            let number = index + 1
            switch parseKey(of: line) {
            case .success(nil):
                continue
            case .failure(let problem):
                failures.append(.init(line: number, problem: problem))
            case .success(.some(let key)):
                if let earlier = lines[key.id] {
                    let isSame = keys.contains(key)
                    failures.append(.init(line: number, problem: isSame ? .duplicate(earlier) : .idCollision(earlier)))
                } else if keys.count == KeyRing.maxKeys {
                    failures.append(.init(line: number, problem: .tooManyKeys))
                    throw KeyFileError(file: fileName, issues: failures)
                } else {
                    keys.append(key)
                    lines[key.id] = number
                }
            }
        }
        if failures.isEmpty, keys.isEmpty { failures.append(.init(line: nil, problem: .noKey)) }
        guard failures.isEmpty, let ring = KeyRing(keys) else { throw KeyFileError(file: fileName, issues: failures) }
        return ring
    }

    /// Parses the cluster key on one line of the file, yielding nil for a blank or comment line.
    private static func parseKey(of line: ArraySlice<UInt8>) -> Result<ClusterKey?, KeyFileError.Problem> {
        let content = line.prefix { $0 != UInt8(ascii: "#") }
        let start = content.drop { isBlank($0) }
        let blanks = start.reversed().prefix { isBlank($0) }.count
        let text = start.dropLast(blanks)
        guard !text.isEmpty else { return .success(nil) }
        guard let bytes = Base64.decode(Array(text)) else { return .failure(.notBase64(characters: text.count)) }
        guard let key = ClusterKey(bytes: bytes) else { return .failure(.wrongSize(bytes: bytes.count)) }
        // A cluster key whose bytes are all equal is a placeholder, not randomly generated.
        guard bytes.contains(where: { $0 != bytes[0] }) else { return .failure(.weakKey) }
        return .success(key)
    }

    private static func isBlank(_ byte: UInt8) -> Bool {
        byte == UInt8(ascii: " ") || byte == UInt8(ascii: "\t")
    }
}
