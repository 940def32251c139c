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

    private static let kind: String = CertificateManager.stateFilePrefix
    private static let fileNameSuffix = ".txt"

    private let directory: String
    let path: String

    init(in directory: String, nodeName: String) {
        self.directory = directory
        self.path = StateFile.path(Self.kind, node: nodeName, suffix: Self.fileNameSuffix, in: directory)
    }

    private static func file(at path: String) -> StateFile {
        StateFile(path: path, maxSize: CertificateStateFileContents.maxSize, ifUnreadable: .protect)
    }

    /// Reads the certificate state files of this node and, without changing them, the named ones of other nodes.
    func read(adopting adoptedFiles: [String] = []) -> LoadResult {
        var found = LoadResult()
        let file: StateFile = Self.file(at: self.path)
        switch file.load({ try CertificateStateFileContents($0) }) {
        case .loaded(let contents): found.contents = contents
        case .missing: break
        case .invalid(.damaged): found.errorMessage = "\(self.path): damaged, and moved to \(file.damagedPath)"
        case .invalid(.newerFormat):
            (found.isWriteProtected, found.errorMessage) = (true, "\(self.path): written in a newer release's format")
        case .unreadable(let reason):
            (found.isWriteProtected, found.errorMessage) = (true, "\(self.path): cannot be read: \(reason)")
        }
        for path in adoptedFiles.map({ "\(self.directory)/\($0)" }) {
            if case .loaded(let text) = Self.file(at: path).load(
                isReadOnly: true,
                { try CertificateStateFileContents($0) }
            ) {
                found.contents.records += text.records
            }
        }
        return found
    }

    /// Replaces the file's contents.
    ///
    /// - Returns: An error message, or nil on success.
    func write(_ contents: CertificateStateFileContents) -> String? {
        Self.file(at: self.path).replace(with: contents.serializedBytes)
    }
}

/// The format of the certificate state file: a header line, a line of JSON for each record, and a checksum line.
struct CertificateStateFileContents: Sendable, Equatable {
    /// The maximum file size in bytes.
    static let maxSize = 256 << 20
    private static let framing: LineFraming = LineFraming(header: "apus certificates 1") { body in
        SHA256.hash(body).prefix(8).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }

    var records: [ReplicatedACMERecord]
    /// Lines that only later releases understand; they are written back unchanged.
    var unknownLines: [[UInt8]] = []

    /// The serialized state file, including its header and checksum lines.
    var serializedBytes: [UInt8] {
        Self.framing.encode(records.sorted { $0.subject < $1.subject }.map { CanonicalJSON.encode($0) } + unknownLines)
    }
}

extension CertificateStateFileContents {
    /// Parses the certificate state file.
    init(_ bytes: [UInt8]) throws(StateFile.FormatError) {
        records = []
        for line in try Self.framing.decode(bytes) {
            if let record = CanonicalJSON.decode(ReplicatedACMERecord.self, from: Array(line)) {
                records.append(record)
            } else {
                unknownLines.append(Array(line))
            }
        }
    }
}
