import ApusConfiguration
import Base
import Cryptography
import Glibc

/// The local settings that affect ACME orders: the `certificates` section and the files it references.
struct OrderSettings: Sendable {
    /// The maximum number of bytes read per file, since hook programs may be large.
    private static let maxFileSize = 1 << 20

    let section: ACMESettings
    /// A hash of the section and its files.
    ///
    /// If it changes, the cause of a failure may have been fixed.
    let fingerprint: String
    private let fileStamps: [FileStamp?]

    /// Captures the current settings; blocks on file I/O.
    init(_ section: ACMESettings) {
        self.section = section
        let files = section.files
        // Stat the files before reading them, so that a concurrent change is detected by the next check.
        self.fileStamps = files.map { FileStamp(path: $0) }
        self.fingerprint = Self.fingerprint("\(section)", files.map(Self.fileFingerprint))
    }

    /// Whether the section and its files are unchanged; blocks on file I/O.
    func isCurrent(_ section: ACMESettings) -> Bool {
        self.section == section && self.fileStamps == section.files.map { FileStamp(path: $0) }
    }

    func fingerprint(for names: [String]) -> String { Self.fingerprint(self.fingerprint, names) }

    private static func fingerprint(_ text: String, _ parts: [String]) -> String {
        String(StableHash.hash(([text] + parts).joined(separator: "\n")), radix: 16)
    }

    /// Returns a string that changes with a file's content and permissions.
    private static func fileFingerprint(_ path: String) -> String {
        do throws(FileReadError) {
            let file = try FileContents(path: path, maxSize: self.maxFileSize, isRegular: true)
            let hash = Base64.text(of: SHA256.hash(file.bytes), as: .url)
            return "\(file.status.st_mode) \(file.status.st_size) \(hash)"
        } catch {
            return error.text
        }
    }
}

extension ACMESettings {
    /// The paths of the files that the ACME settings reference.
    fileprivate var files: [String] {
        let own = [self.acmeServer.caFile, self.account?.keyFile].compactMap(\.self)
        return switch self.dns?.provider {
        case .programs(let present, let cleanup)?: own + [present, cleanup]
        case .server(let server)?: own + [server.keyFile]
        case nil: own
        }
    }
}
