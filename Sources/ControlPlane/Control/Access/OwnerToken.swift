package import ApusConfiguration
import Base
import Glibc

/// A file with a random token, which gives the user who started a node full access to one of its admin ports.
///
/// The node locks the file while it runs. The directory is in `/tmp`, because `XDG_RUNTIME_DIR` and `TMPDIR` can differ
/// between the shells of one user.
package final class OwnerToken: Sendable {
    package static var defaultDirectory: String { "/tmp/apus-\(geteuid())" }

    private let path: String
    private let descriptor: CInt
    private let directoryDescriptor: CInt

    /// Writes the file, which exists as long as this object; returns nil if there is no private directory for it.
    init?(_ token: String, for endpoint: Endpoint, in directory: String = defaultDirectory) {
        _ = mkdir(directory, 0o700)
        guard let path = Self.path(for: endpoint, in: directory) else { return nil }
        // systemd-tmpfiles skips locked directories. Before version 254, it deletes old files even if they are locked.
        self.directoryDescriptor = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        _ = flock(self.directoryDescriptor, LOCK_SH)
        // A node that was killed leaves its file behind.
        unlink(path)
        (self.path, self.descriptor) = (path, open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600))
        guard flock(descriptor, LOCK_EX) == 0, write(descriptor, token, token.utf8.count) == token.utf8.count else {
            return nil
        }
    }

    deinit {
        if directoryDescriptor >= 0 { close(directoryDescriptor) }
        guard descriptor >= 0 else { return }
        // The next node on this port may have replaced the file already.
        var status: stat = stat()
        if fstat(descriptor, &status) == 0, status.st_nlink > 0 { unlink(path) }
        close(descriptor)
    }

    /// Returns the token for an admin address, if this user runs a node there.
    package static func read(for endpoint: Endpoint, in directory: String = defaultDirectory) -> String? {
        guard let path = path(for: endpoint, in: directory) else { return nil }
        let descriptor: CInt = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return nil }
        defer { close(descriptor) }
        return flock(descriptor, LOCK_SH | LOCK_NB) == 0 ? nil : try? TokenFile.read(at: path).first
    }

    /// Returns the file's path, or nil unless the directory is private to this user.
    private static func path(for endpoint: Endpoint, in directory: String) -> String? {
        var (status, network): (stat, stat) = (stat(), stat())
        guard case .ip(let address, let port) = endpoint, lstat(directory, &status) == 0,
            status.st_uid == geteuid(), status.st_mode & (S_IFMT | 0o077) == S_IFDIR
        else { return nil }
        // The same address belongs to another process in each network namespace.
        _ = stat("/proc/self/ns/net", &network)
        let host: String = address == "0.0.0.0" || address == "::" ? "127.0.0.1" : address
        return "\(directory)/\(network.st_ino)-\(host)-\(port).token"
    }
}
