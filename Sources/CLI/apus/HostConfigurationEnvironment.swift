import ApusConfiguration
import Base
import ConfigurationReader
import Glibc

/// Gives the configuration loader access to the host's files and environment variables.
struct HostConfigurationEnvironment: ConfigurationEnvironment {
    var maxFileSize = Configuration.maxFileBytes

    func readFile(at path: String) throws(ConfigurationFileReadError) -> [UInt8] {
        do throws(FileReadError) {
            return try FileContents(path: path, maxSize: maxFileSize).bytes
        } catch {
            throw error == .directory ? .directory : .failure(error.reason)
        }
    }

    func paths(matching pattern: String) -> [String] {
        var found = glob_t()
        defer { globfree(&found) }
        guard glob(pattern, 0, nil, &found) == 0 else { return [] }
        return (0..<Int(found.gl_pathc)).compactMap { found.gl_pathv[$0].map { String(cString: $0) } }
    }

    /// Returns why this process cannot create files in a directory, or nil if it can.
    static func writeAccessError(forDirectory directory: String) -> String? {
        faccessat(AT_FDCWD, directory + "/", W_OK | X_OK, AT_EACCESS) == 0 ? nil : String(cString: strerror(errno))
    }

    /// Returns why this process cannot write to a file or create it, or nil if it can.
    ///
    /// `units` are the systemd services that will run the node, if any.
    static func writeAccessError(forFile path: String, units: [SystemdServiceUnit]) -> String? {
        if faccessat(AT_FDCWD, path + "/", F_OK, AT_EACCESS) == 0 { return String(cString: strerror(EISDIR)) }
        if let error = units.compactMap({ $0.sandboxError(writing: path) }).first { return error }
        let directory = String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)])
        // The first two belong to the service's user, and /dev/stdout is a different file for the node.
        if ["/run/apus", "/var/log/apus", "/dev"].contains(directory), units.isEmpty || directory == "/dev",
            access(directory, F_OK) == 0
        {
            return nil
        }
        if units.contains(where: { $0.managedDirectories.contains(directory) }) {
            // systemd creates the directory, or changes the owner of all its files. A node replaces an old socket.
            var status: stat = stat()
            guard Self.writeAccessError(forDirectory: directory) == nil, stat(path, &status) == 0,
                status.st_mode & S_IFMT == S_IFREG
            else { return nil }
        }
        if faccessat(AT_FDCWD, path, W_OK, AT_EACCESS) == 0 { return nil }
        return errno == ENOENT ? Self.writeAccessError(forDirectory: directory) : String(cString: strerror(errno))
    }

    func canonicalPath(of path: String) -> String { SymbolicLinks.resolve(path) }

    func environmentVariable(_ name: String) -> String? { getenv(name).map { String(cString: $0) } }
}
