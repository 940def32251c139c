import Glibc

extension LogOutput.Destination {
    /// The default message size limits of log consumers, in bytes.
    ///
    /// Longer messages are split or dropped.
    private enum SizeLimits {
        /// The default `maxMessageSize` of rsyslog, excluding the length prefix.
        static let syslog = 8_096
        /// The maximum UDP payload over IPv4, in bytes.
        static let datagram = 65_507
        /// The atomic write size of a pipe with several writers (PIPE_BUF in pipe(7)).
        static let sharedPipe = 4_096
        /// The line length limit for standard output, in bytes; container engines split longer lines.
        static let standardOutput = 16_384
        /// The line length limit for log files, in bytes; Fluent Bit stops reading a file with a longer line.
        static let file = 32_767
    }

    /// Returns the maximum line length for this destination, including the line feed.
    ///
    /// - Parameters:
    ///   - maxMessageBytes: The configured message size limit, or nil for the consumer's default.
    ///   - isNamedPipe: Whether the file is a named pipe, to which several Apus processes may write at once.
    /// - Returns: The length in bytes that keeps a message and its header within the limit.
    package func maxLineLength(maxMessageBytes: Int?, isNamedPipe: Bool = false) -> Int {
        switch self {
        case .syslog(let server, _):
            let size = maxMessageBytes ?? SizeLimits.syslog
            let isDatagram = if case .tcp = server.address { false } else { true }
            let header = SyslogFormatter(server, hasSeverities: false).maxHeaderBytes
            // Add 1 because the line's trailing line feed is not sent to syslog.
            return (isDatagram ? min(size, SizeLimits.datagram) : size) - header + 1
        case .file: return maxMessageBytes ?? (isNamedPipe ? SizeLimits.sharedPipe : SizeLimits.file)
        case .descriptor(let descriptor):
            return maxMessageBytes
                ?? (Self.isSharedPipe(descriptor) ? SizeLimits.sharedPipe : SizeLimits.standardOutput)
        // No line length limit applies, since journald limits each field separately.
        case .journal: return .max
        }
    }

    /// Whether standard output and standard error are one pipe, as after `2>&1`.
    private static func isSharedPipe(_ descriptor: CInt) -> Bool {
        var status = stat()
        guard fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFIFO else { return false }
        return FileDescriptorLogSink.isSameFile(descriptor, descriptor == STDOUT_FILENO ? STDERR_FILENO : STDOUT_FILENO)
    }
}
