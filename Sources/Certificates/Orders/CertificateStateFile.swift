import Base
import Cryptography

/// The file in which a node saves certificates, their keys and its account, readable only by the process's user.
///
/// All its functions block.
struct CertificateStateFile: Sendable {
    struct LoadResult: Sendable {
        /// The certificate records from this node's state file and from other nodes' files in the same directory.
        var contents = CertificateStateFileContents(records: [])
        /// Why this node's certificate state file could not be loaded, if there was an error.
        var errorMessage: String?
        /// Whether this node's state file must not be overwritten, because it is unreadable or in a newer release's format.
        var isWriteProtected = false
    }

    private static let fileNamePrefix = "certificates-"
    private static let fileNameSuffix = ".txt"
    /// The maximum number of other nodes' files that are read.
    private static let maxOtherNodeFiles = 100

    private let directory: String
    private let path: String

    init(in directory: String, nodeName: String) {
        self.directory = directory
        self.path = "\(directory)/\(Self.fileNamePrefix)\(PercentEncoding.encode(nodeName))\(Self.fileNameSuffix)"
    }

    /// Reads the certificate state files of this node and of other nodes in the same directory.
    ///
    /// A recreated container gets a new node name, so its certificates are in the file saved under the old name.
    func read() -> LoadResult {
        var found = LoadResult()
        if let bytes = self.readFile(at: self.path, recordingErrorsIn: &found) {
            do throws(CertificateStateFileContents.ParseError) {
                found.contents = try CertificateStateFileContents(bytes)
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
            $0.hasPrefix(Self.fileNamePrefix) && $0.hasSuffix(Self.fileNameSuffix)
        }
        for path in others.sorted().map({ "\(self.directory)/\($0)" }).filter({ $0 != self.path }).prefix(
            Self.maxOtherNodeFiles
        ) {
            var other = LoadResult()
            if let text = self.readFile(at: path, recordingErrorsIn: &other).flatMap({
                try? CertificateStateFileContents($0)
            }) {
                found.contents.records += text.records
            }
        }
        return found
    }

    /// Reads a state file, or returns nil if it is missing or unreadable.
    private func readFile(at path: String, recordingErrorsIn result: inout LoadResult) -> [UInt8]? {
        do throws(FileReadError) {
            return try FileContents(
                path: path,
                maxSize: CertificateStateFileContents.maxSize,
                requiresRegularFile: true
            )
            .bytes
        } catch {
            if !error.isMissing {
                result.isWriteProtected = true
                result.errorMessage = "\(path): cannot be read: \(error.reason)"
            }
            return nil
        }
    }

    /// Replaces the file's contents.
    ///
    /// - Returns: An error message, or nil on success.
    func write(_ contents: CertificateStateFileContents) -> String? {
        do throws(FileOperations.Failure) {
            try FileOperations.replaceAtomically(self.path, with: contents.serializedBytes, isPrivate: true)
            return nil
        } catch {
            return "\(self.path): \(error.message)"
        }
    }
}

/// The format of the certificate state file: a header line, a line of JSON for each record, and a checksum line.
struct CertificateStateFileContents: Sendable, Equatable {
    /// The maximum file size in bytes.
    static let maxSize = 256 << 20
    private static let headerLine = Array("apus certificates 1".utf8)

    /// Why a file cannot be used.
    enum ParseError: Error, Equatable {
        case damaged
        /// The file is intact, and its format is one that only later releases know.
        case newerFormat
    }

    var records: [ReplicatedACMERecord]
    /// Lines that only later releases understand; they are written back unchanged.
    var unknownLines: [[UInt8]] = []

    /// The serialized state file, including its header and checksum lines.
    var serializedBytes: [UInt8] {
        var text = Self.headerLine + [UInt8(ascii: "\n")]
        let lines = records.sorted { $0.subject < $1.subject }.map { CanonicalJSON.encode($0) } + unknownLines
        for line in lines { text += line + [UInt8(ascii: "\n")] }
        return text + Self.checksumLine(of: text[...], lineCount: lines.count) + [UInt8(ascii: "\n")]
    }

    private static func checksumLine(of text: ArraySlice<UInt8>, lineCount: Int) -> [UInt8] {
        let hash = SHA256.hash(Array(text)).prefix(8).map { byte in
            let digits = String(byte, radix: 16)
            return digits.count == 1 ? "0\(digits)" : digits
        }
        return Array("end \(lineCount) \(hash.joined())".utf8)
    }
}

extension CertificateStateFileContents {
    /// Parses the certificate state file.
    ///
    /// - Throws: ``ParseError`` if it is corrupt or in a newer format.
    init(_ bytes: [UInt8]) throws(ParseError) {
        let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
        guard lines.count >= 3, lines[lines.count - 1].isEmpty else { throw .damaged }
        let last = lines.count - 2
        guard Array(lines[last]) == Self.checksumLine(of: bytes[..<lines[last].startIndex], lineCount: last - 1) else {
            throw .damaged
        }
        guard Array(lines[0]) == Self.headerLine else { throw .newerFormat }
        records = []
        for line in lines[1..<last] {
            if let record = CanonicalJSON.decode(ReplicatedACMERecord.self, from: Array(line)) {
                records.append(record)
            } else {
                unknownLines.append(Array(line))
            }
        }
    }
}
