package import ApusConfiguration
import Base
import Glibc

/// The contents of a file with a list of backends, as of the last read.
package struct BackendListFile: Sendable {
    /// How often a backend list file is polled for changes.
    static let pollInterval = resultTTL...resultTTL
    private static let resultTTL = Duration.milliseconds(500)

    /// The parsed backend list, or the reason why the file could not be loaded.
    package let result: DiscoveryResult<BackendListEntry>
    package let isMissing: Bool

    /// Reads a file.
    ///
    /// Blocks on disk I/O.
    package init(path: String) {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY)
        guard descriptor >= 0 else {
            result = .failed(reason: "cannot be read: \(Self.errorDescription(errno))")
            isMissing = FileChangeStamp(path: path) == nil
            return
        }
        defer { close(descriptor) }
        var status = stat()
        guard fstat(descriptor, &status) == 0 else {
            result = .failed(reason: "cannot be read: \(Self.errorDescription(errno))")
            isMissing = true
            return
        }
        isMissing = false
        // Require a regular file, because a pipe or device cannot be reread or watched for changes.
        guard status.st_mode & S_IFMT == S_IFREG else {
            let kind = status.st_mode & S_IFMT == S_IFDIR ? "a directory" : "a pipe or a device"
            result = .failed(reason: "is \(kind); the path must be a regular file")
            return
        }
        do throws(ReadFailure) {
            let bytes = try Self.readBytes(of: descriptor, size: Int(status.st_size))
            result = DiscoveryResult(list: bytes, named: path, lifetime: Self.resultTTL)
        } catch {
            result = .failed(reason: "cannot be read: \(Self.errorDescription(error.code))")
        }
    }

    private struct ReadFailure: Error {
        var code: CInt
    }

    /// Reads a file whose expected length is `size`, stopping just past the size limit.
    private static func readBytes(of descriptor: CInt, size: Int) throws(ReadFailure) -> [UInt8] {
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: min(max(4_095, size), 65_535) + 1)
        while bytes.count <= Configuration.maxBackendListBytes {
            let count = read(descriptor, &chunk, chunk.count)
            if count < 0, errno == EINTR { continue }
            guard count >= 0 else { throw ReadFailure(code: errno) }
            if count == 0 { break }
            bytes += chunk[..<count]
        }
        return bytes
    }

    private static func errorDescription(_ code: CInt) -> String { String(cString: strerror(code)) }
}
