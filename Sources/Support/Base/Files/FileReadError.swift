import Glibc

/// Why a file cannot be read.
package enum FileReadError: Error, Equatable, Sendable {
    /// A system call failed with this `errno`.
    case system(CInt)
    case directory
    /// The path is a pipe, device or socket, but a regular file is required.
    case notRegularFile
    /// The path is a pipe that no process has opened for writing.
    case pipeWithoutWriter
    /// The path has a symbolic link from an untrusted user to another user's file.
    case untrustedLink

    package var isMissing: Bool { self == .system(ENOENT) }

    /// The reason, worded to complete the message "FILE cannot be read: ...".
    package var reason: String {
        switch self {
        // open(2) fails with ENXIO if the path is a socket.
        case .system(ENXIO): "it is a socket"
        case .system(let code): String(cString: strerror(code))
        case .directory: "it is a directory"
        case .notRegularFile: "it is not a regular file"
        case .pipeWithoutWriter: "it is a pipe with no writer"
        case .untrustedLink:
            "a symbolic link in its path belongs neither to root, the node's user nor the owner of its target"
        }
    }

    /// What the operator can do about the error.
    package var remedy: String {
        switch self {
        case .system(EACCES): "grant read access to the user that runs apus"
        case .system(EMFILE): "allow this process more open files (LimitNOFILE= in its systemd unit)"
        case .system(ENFILE): "allow this host more open files (sysctl fs.file-max)"
        default: "check the path"
        }
    }
}
