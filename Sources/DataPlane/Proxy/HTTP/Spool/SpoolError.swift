import Glibc

/// The reason why a request body cannot be stored or read back.
enum SpoolError: Error, Equatable {
    /// The state directory is missing or not writable.
    case noDirectory
    case full
    case poolShare
    case clientShare
    case timeout
    /// A system call failed with this `errno`.
    case system(CInt)

    init(errno code: CInt) { self = code == ENOSPC || code == EDQUOT ? .full : .system(code) }

    /// The `cause` in the logs.
    var cause: String {
        switch self {
        case .noDirectory: "upload exceeds the request buffers, and the state directory is not writable"
        case .full: "no disk space for the upload"
        case .poolShare: "upload exceeds its pool's share of the disk space"
        case .clientShare: "upload exceeds its client's share of the disk space"
        case .timeout: "upload timed out waiting for the disk"
        case .system(let code): "cannot store the upload: \(String(cString: strerror(code)))"
        }
    }
}
