import ApusConfiguration
import Base
import Cryptography
import Glibc

/// The local settings that affect ACME orders: the `certificates` section and the files it references.
struct ACMEOrderSettings: Sendable {
    /// The maximum number of bytes read per file, since hook programs may be large.
    private static let maxFileSize = 1 << 20

    let acmeSettings: ACMESettings
    /// A hash of the ACME settings and the files they reference.
    ///
    /// If it changes, the cause of a failed order may have been fixed.
    let fingerprint: String
    private let fileStamps: [FileChangeStamp?]

    /// Captures the current settings; blocks on file I/O.
    init(_ section: ACMESettings) {
        self.acmeSettings = section
        let files = section.referencedFilePaths
        // Stat the files before reading them, so that a concurrent change is detected by the next check.
        self.fileStamps = files.map { FileChangeStamp(path: $0) }
        self.fingerprint = Self.fingerprint("\(section)", files.map(Self.fileFingerprint))
    }

    /// Whether the `certificates` section and the files it references are unchanged; blocks on file I/O.
    func isUpToDate(with newSettings: ACMESettings) -> Bool {
        self.acmeSettings == newSettings
            && self.fileStamps == newSettings.referencedFilePaths.map { FileChangeStamp(path: $0) }
    }

    private static func fingerprint(_ text: String, _ parts: [String]) -> String {
        String(StableHash.hash(([text] + parts).joined(separator: "\n")), radix: 16)
    }

    /// Returns a string that changes with a file's content and permissions.
    private static func fileFingerprint(_ path: String) -> String {
        do throws(FileReadError) {
            let file = try FileContents(path: path, maxSize: self.maxFileSize, requiresRegularFile: true)
            let hash = Base64.encodedString(of: SHA256.hash(file.bytes), as: .url)
            return "\(file.fileStatus.st_mode) \(file.fileStatus.st_size) \(hash)"
        } catch {
            return error.reason
        }
    }
}

extension ACMESettings {
    /// The paths of the files that the ACME settings reference.
    fileprivate var referencedFilePaths: [String] {
        let own = [self.acmeServer.caFile, self.externalAccount?.keyFile].compactMap(\.self)
        return switch self.dnsChallenge?.provider {
        case .programs(let present, let cleanup)?: own + [present, cleanup]
        case .server(let server)?: own + [server.tsigKeyFile]
        case nil: own
        }
    }
}
