import ApusConfiguration
package import Base
import Glibc
import NIOCore

/// A file with a random token, which gives the user who started a node, and root, full access to one of its admin ports.
///
/// The node locks the file while it runs.
package final class OwnerToken: Sendable {
    private let path: String
    private let descriptor: CInt
    private let directoryDescriptor: CInt

    /// Returns the directories that each get a copy, unless another user has taken the name.
    ///
    /// `/tmp` may be read-only or private to a service, and systemd may clear `/dev/shm` when the user logs out.
    /// `XDG_RUNTIME_DIR` and `TMPDIR` can differ between the shells of one user.
    static func directories(of user: uid_t = geteuid()) -> [String] { ["/tmp/apus-\(user)", "/dev/shm/apus-\(user)"] }

    /// Returns the directories that were created in place of one whose name another user has taken.
    private static func substitutes(for directory: String) -> [String] {
        let parent: String = String(directory[..<(directory.lastIndex(of: "/") ?? directory.startIndex)])
        return FileOperations.entryNames(in: parent).map { "\(parent)/\($0)" }.filter { $0.hasPrefix("\(directory).") }
    }

    /// Writes the file to a directory, or to a substitute with an unpredictable name if that directory is not private.
    static func write(_ token: String, for endpoint: Endpoint, preferring directory: String) -> OwnerToken? {
        if let file = OwnerToken(token, for: endpoint, in: directory) { return file }
        let own: String? = substitutes(for: directory).first { path(for: endpoint, in: $0, of: geteuid()) != nil }
        return OwnerToken(token, for: endpoint, in: own ?? "\(directory).\(UInt64.random(in: 0 ... .max))")
    }

    /// Writes the file, which exists as long as this object; returns nil if there is no private directory for it.
    init?(_ token: String, for endpoint: Endpoint, in directory: String) {
        _ = mkdir(directory, 0o700)
        guard let path = Self.path(for: endpoint, in: directory, of: geteuid()) else { return nil }
        // systemd-tmpfiles skips locked directories. Before version 254, it deletes old files even if they are locked.
        self.directoryDescriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        _ = flock(self.directoryDescriptor, LOCK_SH)
        // A node that was killed leaves its file behind.
        unlink(path)
        (self.path, self.descriptor) = (path, open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600))
        guard flock(descriptor, LOCK_EX) == 0, Glibc.write(descriptor, token, token.utf8.count) == token.utf8.count
        else {
            return nil
        }
    }

    deinit {
        if directoryDescriptor >= 0 { close(directoryDescriptor) }
        guard descriptor >= 0 else { return }
        // The next node on this port may have replaced the file already.
        if !isDeleted { unlink(path) }
        close(descriptor)
    }

    var isDeleted: Bool {
        var status: stat = stat()
        return fstat(descriptor, &status) != 0 || status.st_nlink == 0
    }

    /// Returns the token for an admin address, if a node on this host listens there and this user may read its token.
    package static func read(for endpoint: Endpoint) -> String? {
        if let token = read(for: endpoint, of: geteuid()) { return token }
        // Root may command another user's node, and a node on a wildcard address has all addresses of the host.
        return LocalTCPListener(accepting: endpoint).flatMap { read(for: $0.endpoint, of: $0.user) }
    }

    /// Returns the IP address of a host name, if there is a token for it.
    ///
    /// Another user could listen on a second address of that name, and must not get the token.
    package static func address(named endpoint: Endpoint) -> Endpoint? {
        guard case .host(let name, let port) = endpoint else { return nil }
        if name == "localhost", read(for: .ip("127.0.0.1", port: port)) != nil { return .ip("127.0.0.1", port: port) }
        guard let address = (try? SocketAddress.makeAddressResolvingHost(name, port: port))?.ipAddress else {
            return nil
        }
        return read(for: .ip(address, port: port)).map { _ in .ip(address, port: port) }
    }

    private static func read(for endpoint: Endpoint, of user: uid_t) -> String? {
        directories(of: user).compactMap { read(for: endpoint, preferring: $0, of: user) }.first
    }

    static func read(for endpoint: Endpoint, preferring directory: String, of user: uid_t = geteuid()) -> String? {
        read(for: endpoint, in: directory, of: user)
            ?? substitutes(for: directory).compactMap { read(for: endpoint, in: $0, of: user) }.first
    }

    static func read(for endpoint: Endpoint, in directory: String, of user: uid_t = geteuid()) -> String? {
        guard let path = path(for: endpoint, in: directory, of: user) else { return nil }
        // Root must not be led to send a file that the directory's owner cannot read.
        let descriptor: CInt = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        var (status, bytes): (stat, [UInt8]) = (stat(), [UInt8](repeating: 0, count: 64))
        guard fstat(descriptor, &status) == 0, status.st_uid == user, flock(descriptor, LOCK_SH | LOCK_NB) != 0 else {
            return nil
        }
        let count: Int = Glibc.read(descriptor, &bytes, bytes.count)
        guard count > 0, bytes[..<count].allSatisfy({ isalnum(CInt($0)) != 0 }) else { return nil }
        return String(decoding: bytes[..<count], as: UTF8.self)
    }

    /// Returns the file's path, or nil unless the directory is private to the user.
    private static func path(for endpoint: Endpoint, in directory: String, of user: uid_t) -> String? {
        var (status, network): (stat, stat) = (stat(), stat())
        guard case .ip(let address, let port) = endpoint, lstat(directory, &status) == 0,
            status.st_uid == user, status.st_mode & (S_IFMT | 0o077) == S_IFDIR
        else { return nil }
        // The same address belongs to another process in each network namespace.
        _ = stat("/proc/self/ns/net", &network)
        let host: String = address == "0.0.0.0" || address == "::" ? "127.0.0.1" : address
        return "\(directory)/\(network.st_ino)-\(host)-\(port).token"
    }
}
