import Base
import FoundationEssentials
import Glibc

/// Prepares the path of a Unix domain socket for binding.
enum UnixSocketFile {
    enum PrepareError: Error {
        case notASocket
        case inUse
    }

    /// Removes a stale socket file, and throws if the path is otherwise occupied.
    ///
    /// A killed node leaves its socket file behind, which makes bind(2) fail. A socket on which a process still listens
    /// must not be removed.
    static func prepareForBind(path: String) throws(PrepareError) {
        // Use FileManager instead of stat(2): the Swift module that declares `struct stat` varies with the modules that
        // the compiler has loaded.
        guard let type = (try? FileManager.default.attributesOfItem(atPath: path))?[.type] else { return }
        guard type as? FileAttributeType == .typeSocket else { throw .notASocket }
        guard !hasListener(path: path) else { throw .inUse }
        unlink(path)
    }

    private static func hasListener(path: String) -> Bool {
        guard let address = SocketAddressBytes(unixPath: path) else { return false }
        let descriptor = socket(AF_UNIX, Int32(SOCK_STREAM.rawValue) | Int32(SOCK_NONBLOCK.rawValue), 0)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        // Only ECONNREFUSED proves that there is no listener. EAGAIN (full backlog) and EACCES count as in use.
        return address.connect(descriptor) == 0 || errno != ECONNREFUSED
    }
}
