import Glibc
import Systemd

/// An empty file whose existence stores a flag, so that setting the flag needs no free disk blocks.
///
/// All operations block.
struct FileBackedFlag {
    let directory: String
    let name: String
    let path: String

    init(directory: String, name: String) {
        (self.directory, self.name, self.path) = (directory, name, "\(directory)/\(name)")
    }

    var exists: Bool { access(self.path, F_OK) == 0 }

    /// Creates or removes the file, and syncs its directory.
    func setExists(_ exists: Bool) throws(SystemCallFailure) {
        if exists {
            let file = open(self.path, O_RDONLY | O_CREAT | O_CLOEXEC, 0o640)
            guard file >= 0 else { throw SystemCallFailure(call: "open", errno: errno) }
            close(file)
        } else if unlink(self.path) != 0, errno != ENOENT {
            throw SystemCallFailure(call: "unlink", errno: errno)
        }
        let directory = open(self.directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard directory >= 0 else { return }
        fsync(directory)
        close(directory)
    }
}
