package import Glibc

/// The contents of a file named in the configuration or on the command line.
///
/// Reading always terminates, even for a pipe without a writer, an endless device or a directory.
package struct FileContents: Sendable {
    /// The file's contents; reading stops once the size limit is exceeded, so the length reveals an oversized file.
    package let bytes: [UInt8]
    package let fileStatus: stat

    /// Milliseconds to wait for a process that opens a pipe for writing.
    package static let pipeWriterTimeoutMilliseconds: CInt = 2_000
    /// Milliseconds to wait for data on an open pipe; long, because the writer may prompt for a password first.
    private static let pipeReadTimeoutMilliseconds: CInt = 60_000

    /// Reads a file, blocking.
    ///
    /// - Parameters:
    ///   - path: The file's path.
    ///   - maxSize: The size limit in bytes.
    ///   - requiresRegularFile: Whether to require a regular file, which can be read again.
    ///   - trustedLinkOwners: The only users whose symbolic links may lead to another user's file; nil for all.
    ///   - writerTimeout: Milliseconds to wait for a process to open a pipe for writing.
    /// - Throws: ``FileReadError``.
    package init(
        path: String,
        maxSize: Int,
        requiresRegularFile: Bool = false,
        trustedLinkOwners: [uid_t]? = nil,
        writerTimeout: CInt = Self.pipeWriterTimeoutMilliseconds
    ) throws(FileReadError) {
        // Without O_NONBLOCK, opening a pipe would block until a process opens it for writing.
        let flags: CInt = O_RDONLY | O_CLOEXEC | O_NONBLOCK
        let descriptor: CInt =
            if let trustedLinkOwners {
                try SymbolicLinks.open(path, flags: flags, trusting: trustedLinkOwners)
            } else {
                open(path, flags)
            }
        guard descriptor >= 0 else { throw .system(errno) }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw .system(errno) }
        let kind = status.st_mode & S_IFMT
        guard kind != S_IFDIR else { throw .directory }
        guard kind == S_IFREG || !requiresRegularFile else { throw .notRegularFile }
        self.fileStatus = status
        self.bytes = try Self.read(
            descriptor,
            maxSize: maxSize,
            writerTimeout: kind == S_IFIFO ? writerTimeout : nil
        )
    }

    /// Reads to EOF; `pipeWriterTimeoutMilliseconds` is set only for pipes.
    private static func read(
        _ descriptor: CInt,
        maxSize: Int,
        writerTimeout: CInt?
    ) throws(FileReadError) -> [UInt8] {
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 65_536)
        // Non-nil while an EOF may only mean that no writer has opened the pipe yet.
        var missingWriter = writerTimeout
        while bytes.count <= maxSize {
            let count = Glibc.read(descriptor, &chunk, chunk.count)
            if count < 0, errno == EINTR { continue }
            if count < 0, errno == EAGAIN {
                guard self.waitUntilReadable(for: descriptor, milliseconds: self.pipeReadTimeoutMilliseconds) else {
                    throw .pipeWithoutWriter
                }
                continue
            }
            guard count >= 0 else { throw .system(errno) }
            if count == 0, let timeout = missingWriter {
                missingWriter = nil
                guard self.waitUntilReadable(for: descriptor, milliseconds: timeout) else { throw .pipeWithoutWriter }
                continue
            }
            if count == 0 { break }
            missingWriter = nil
            bytes += chunk[..<count]
        }
        return bytes
    }

    /// Waits for data or EOF; returns false on timeout.
    private static func waitUntilReadable(for descriptor: CInt, milliseconds: CInt) -> Bool {
        var wanted = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        return poll(&wanted, 1, milliseconds) != 0
    }
}
