/// The reason a static file cannot be served.
package enum StaticFileError: Error, Equatable {
    /// No servable file exists at this path.
    case missing
    /// The served directory itself does not exist.
    case directoryMissing
    /// The path contains a symbolic link that loops or leads where it must not.
    case linkNotFollowed
    /// The name is that of a script's source, whether or not the file exists.
    case scriptSource
    /// The operation needs disk I/O and the caller must not block.
    case wouldBlock
    /// Permission denied.
    case forbidden
    /// The limit on open files or queued lookups has been reached.
    case tooManyOpen
    /// Another system error, with its errno.
    case failed(CInt)
}
