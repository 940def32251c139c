import ApusConfiguration
import Base
import Cryptography
import Glibc

/// What orders depend on at this node: the section `certificates` and the files that it names.
struct OrderSettings: Sendable {
    /// Bytes of a file that count; programs may be large.
    private static let sizeMax = 1 << 20

    let section: Certificates
    /// A hash over the section and its files; with another one, the reason of a failure may be gone.
    let mark: String
    private let stamps: [FileStamp?]

    /// The settings at this moment; blocks.
    init(_ section: Certificates) {
        self.section = section
        let files = section.files
        // Taken first, so that a file that changes meanwhile is read again.
        self.stamps = files.map { FileStamp(path: $0) }
        self.mark = Self.mark("\(section)", files.map(Self.content))
    }

    /// Whether the section and its files are still these; blocks.
    func isCurrent(_ section: Certificates) -> Bool {
        self.section == section && self.stamps == section.files.map { FileStamp(path: $0) }
    }

    func mark(for names: [String]) -> String { Self.mark(self.mark, names) }

    private static func mark(_ text: String, _ parts: [String]) -> String {
        String(Spread.number(([text] + parts).joined(separator: "\n")), radix: 16)
    }

    /// A text that changes with a file's content, and with whether the node may read or run it.
    private static func content(_ path: String) -> String {
        do throws(FileFailure) {
            let file = try NamedFile(path: path, sizeMax: self.sizeMax, isRegular: true)
            let hash = Base64.text(of: SHA256.hash(file.bytes), as: .url)
            return "\(file.status.st_mode) \(file.status.st_size) \(hash)"
        } catch {
            return error.text
        }
    }
}

extension Certificates {
    /// The files that the section names.
    fileprivate var files: [String] {
        let own = [self.authority.authorities, self.account?.keyFile].compactMap(\.self)
        return switch self.dns?.means {
        case .programs(let present, let cleanup)?: own + [present, cleanup]
        case .server(let server)?: own + [server.keyFile]
        case nil: own
        }
    }
}
