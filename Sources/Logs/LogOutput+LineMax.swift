import Glibc

extension LogOutput.Destination {
    /// The default message size limits of log consumers, in bytes.
    ///
    /// Longer messages are split or dropped.
    private enum SizeLimits {
        /// The default `maxMessageSize` of rsyslog, excluding the length prefix.
        static let syslog = 8_096
        /// The maximum UDP payload over IPv4.
        static let datagram = 65_507
        /// The atomic write size of a pipe with several writers (PIPE_BUF in pipe(7)).
        static let sharedPipe = 4_096
        /// Container engines split longer lines on standard output.
        static let standardOutput = 16_384
        /// Fluent Bit stops reading a file that has a longer line.
        static let file = 32_767
    }

    /// Returns the maximum line length for this destination, including the line feed.
    ///
    /// - Parameter maxMessage: The configured message size limit, or nil for the consumer's default.
    /// - Returns: The length in bytes that keeps a message and its header within the limit.
    package func maxLineLength(_ maxMessage: Int?) -> Int {
        switch self {
        case .syslog(let server, _):
            let size = maxMessage ?? SizeLimits.syslog
            let isDatagram = if case .tcp = server.address { false } else { true }
            let header = SyslogFormatter(server, hasSeverities: false).headerSize
            // The line feed is not sent.
            return (isDatagram ? min(size, SizeLimits.datagram) : size) - header + 1
        case .file(let path): return maxMessage ?? (Self.isPipe(path) ? SizeLimits.sharedPipe : SizeLimits.file)
        case .descriptor(let descriptor):
            return maxMessage ?? (Self.isSharedPipe(descriptor) ? SizeLimits.sharedPipe : SizeLimits.standardOutput)
        // The journal limits each field separately.
        case .journal: return .max
        }
    }

    /// Whether a path is a named pipe, which all nodes of a host may open.
    private static func isPipe(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFIFO
    }

    /// Whether standard output and standard error are one pipe, as after `2>&1`.
    private static func isSharedPipe(_ descriptor: CInt) -> Bool {
        var (own, other) = (stat(), stat())
        guard fstat(descriptor, &own) == 0, own.st_mode & S_IFMT == S_IFIFO else { return false }
        guard fstat(descriptor == STDOUT_FILENO ? STDERR_FILENO : STDOUT_FILENO, &other) == 0 else { return false }
        return own.st_dev == other.st_dev && own.st_ino == other.st_ino
    }
}
