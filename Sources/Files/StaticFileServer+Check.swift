package import ApusConfiguration
import Glibc

extension StaticFileServer {
    /// The directories that the packaged systemd units hide (`ProtectHome=` in systemd.exec(5)).
    private static let protectedHomeDirectories = ["/home", "/root", "/run/user"]

    /// Validates a configured directory and returns its problems, if any.
    ///
    /// A missing directory is only a warning, because it may be mounted later.
    package static func problems(of path: String) -> [FileProblem] {
        if access(path, R_OK | X_OK) != 0 {
            let remedy =
                errno == EACCES
                ? "give the service user access to the directory and its parents, with chmod o+x or a group"
                : "create it, or correct the path"
            return [FileProblem("\(path): \(String(cString: strerror(errno))); \(remedy)", isWarning: true)]
        }
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFDIR else {
            return [FileProblem("\(path): is not a directory; specify the directory that contains the files")]
        }
        // Even if `apus check` can read it as the service user, the systemd units may hide it.
        let isService = geteuid() != getuid()
        guard isService, self.protectedHomeDirectories.contains(where: { path == $0 || path.hasPrefix("\($0)/") })
        else { return [] }
        let remedy = "move it, for example to /srv, or set ProtectHome=read-only with systemctl edit apus@.service"
        return [FileProblem("\(path): hidden from the service by its systemd unit; \(remedy)", isWarning: true)]
    }
}
