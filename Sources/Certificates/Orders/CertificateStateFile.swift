import Base
import Cryptography

/// The file in which a node saves certificates, their keys and its account, readable only by the process's user.
///
/// All its functions block.
struct CertificateStateFile: Sendable {
    struct LoadResult: Sendable {
        /// The contents of this node's file, plus the records from other nodes' files in the directory.
        var text = CertificateFileContents(records: [])
        /// The error in this node's file, if any.
        var errorMessage: String?
        /// Whether the node's own file must not be replaced.
        var isWriteProtected = false
    }

    private static let prefix = "certificates-"
    private static let suffix = ".txt"
    /// The maximum number of other nodes' files that are read.
    private static let maxOtherNodeFiles = 100

    private let directory: String
    private let path: String

    init(in directory: String, nodeName: String) {
        self.directory = directory
        self.path = "\(directory)/\(Self.prefix)\(PercentEncoding.encode(nodeName))\(Self.suffix)"
    }

    /// Reads the files of this node and of other nodes in the same directory.
    ///
    /// A new container has a new name but the old volume, whose certificates are still valid.
    func read() -> LoadResult {
        var found = LoadResult()
        if let bytes = self.bytes(at: self.path, into: &found) {
            do throws(CertificateFileContents.ParseError) {
                found.text = try CertificateFileContents(bytes)
            } catch {
                switch error {
                case .newerFormat:
                    found.isWriteProtected = true
                    found.errorMessage = "\(self.path): written in a newer release's format"
                case .damaged:
                    // Move the corrupt file aside for inspection, since the next save would overwrite it.
                    FileOperations.move(self.path, to: self.path + ".damaged")
                    found.errorMessage = "\(self.path): damaged, and moved to \(self.path).damaged"
                }
            }
        }
        let others = FileOperations.entryNames(in: self.directory).filter {
            $0.hasPrefix(Self.prefix) && $0.hasSuffix(Self.suffix)
        }
        for path in others.sorted().map({ "\(self.directory)/\($0)" }).filter({ $0 != self.path }).prefix(
            Self.maxOtherNodeFiles
        ) {
            var other = LoadResult()
            if let text = self.bytes(at: path, into: &other).flatMap({ try? CertificateFileContents($0) }) {
                found.text.records += text.records
            }
        }
        return found
    }

    /// Reads a state file, or returns nil if it is missing or unreadable.
    private func bytes(at path: String, into found: inout LoadResult) -> [UInt8]? {
        do throws(FileReadError) {
            return try FileContents(path: path, maxSize: CertificateFileContents.maxSize, isRegular: true).bytes
        } catch {
            if !error.isMissing {
                found.isWriteProtected = true
                found.errorMessage = "\(path): cannot be read: \(error.text)"
            }
            return nil
        }
    }

    /// Replaces the file's contents.
    ///
    /// - Returns: An error message, or nil on success.
    func write(_ text: CertificateFileContents) -> String? {
        do throws(FileOperations.Failure) {
            try FileOperations.replace(self.path, with: text.bytes, isPrivate: true)
            return nil
        } catch {
            return "\(self.path): \(error.text)"
        }
    }
}

/// The format of the file with the records: a heading, a line of JSON for each record, and a last line with a checksum.
struct CertificateFileContents: Sendable, Equatable {
    /// The maximum file size in bytes.
    static let maxSize = 256 << 20
    private static let headerLine = Array("apus certificates 1".utf8)

    /// Why a file cannot be used.
    enum ParseError: Error, Equatable {
        case damaged
        /// The file is intact, and its format is one that only later releases know.
        case newerFormat
    }

    var records: [SharedRecord]
    /// Lines that only later releases understand; they are written back unchanged.
    var unknownLines: [[UInt8]] = []

    /// The serialized state file, including its header and checksum lines.
    var bytes: [UInt8] {
        var text = Self.headerLine + [UInt8(ascii: "\n")]
        let lines = records.sorted { $0.subject < $1.subject }.map { CanonicalJSON.encode($0) } + unknownLines
        for line in lines { text += line + [UInt8(ascii: "\n")] }
        return text + Self.checksumLine(of: text[...], lines: lines.count) + [UInt8(ascii: "\n")]
    }

    private static func checksumLine(of text: ArraySlice<UInt8>, lines: Int) -> [UInt8] {
        let hash = SHA256.hash(Array(text)).prefix(8).map { byte in
            let digits = String(byte, radix: 16)
            return digits.count == 1 ? "0\(digits)" : digits
        }
        return Array("end \(lines) \(hash.joined())".utf8)
    }
}

extension CertificateFileContents {
    /// Parses the certificate state file.
    ///
    /// - Throws: ``ParseError`` if it is corrupt or in a newer format.
    init(_ bytes: [UInt8]) throws(ParseError) {
        let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        guard lines.count >= 3, lines[lines.count - 1].isEmpty else { throw .damaged }
        let last = lines.count - 2
        guard Array(lines[last]) == Self.checksumLine(of: bytes[..<lines[last].startIndex], lines: last - 1) else {
            throw .damaged
        }
        guard Array(lines[0]) == Self.headerLine else { throw .newerFormat }
        records = []
        for line in lines[1..<last] {
            if let record = CanonicalJSON.decode(SharedRecord.self, from: Array(line)) {
                records.append(record)
            } else {
                unknownLines.append(Array(line))
            }
        }
    }
}
