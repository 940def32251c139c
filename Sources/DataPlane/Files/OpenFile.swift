package import Base
import CLinux
import Glibc
import Synchronization

/// A file that was opened to be sent; its descriptor is closed with the last reference.
package final class OpenFile: Sendable {
    package let descriptor: CInt
    /// The file's `stat` metadata at the time it was opened.
    let fileStatus: stat
    private let fileSystem: DocumentRootFileSystem

    package var size: Int { Int(self.fileStatus.st_size) }
    /// The modification time in Unix seconds.
    var modificationTime: Int { self.fileStatus.st_mtim.tv_sec }
    /// The queue for blocking reads of this file.
    package var diskQueue: BlockingQueue { self.fileSystem.queue }

    /// Whether the file is on a network or FUSE file system, where even a read of cached data may block.
    package var isOnNetworkFileSystem: Bool { self.fileSystem.isNetworkFileSystem }

    /// The number of open files, apart from those in an ``OpenFileCache``.
    static let openFileCount = Atomic<Int>(0)
    /// The limit on open files, which reserves the remaining descriptors for connections.
    static let maxOpenFiles: Int = {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 128 }
        return max(16, Int(clamping: limit.rlim_max) / 8)
    }()

    /// Opens a regular file; nil for a directory, device or pipe.
    ///
    /// - Parameters:
    ///   - path: A relative path, which cannot escape the directory even through symlinks.
    ///   - followsLinks: Whether the path may contain symlinks.
    ///   - directory: The root directory.
    ///   - disk: The storage of the root directory.
    ///   - mayBlock: Whether blocking disk I/O is allowed.
    /// - Throws: If the file is missing or cannot be opened.
    init?(
        _ path: [UInt8],
        followsLinks: Bool = true,
        below directory: DirectoryHandle,
        on disk: DocumentRootFileSystem,
        mayBlock: Bool
    ) throws(StaticFileError) {
        guard Self.openFileCount.load(ordering: .relaxed) < Self.maxOpenFiles else { throw .tooManyOpen }
        // Without O_NONBLOCK, opening a FIFO would block until it has a writer.
        let flags = O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK
        self.descriptor = try directory.open(path, flags, followsLinks ? 0 : CLINUX_NO_LINKS, mayBlock: mayBlock)
        var status = stat()
        guard fstat(self.descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            close(self.descriptor)
            return nil
        }
        (self.fileStatus, self.fileSystem) = (status, disk)
        if mayBlock { disk.detectFileSystemType(self.descriptor) }
        Self.openFileCount.add(1, ordering: .relaxed)
    }

    deinit {
        // Closing a deleted file frees its blocks, which waits for the disk.
        var status: stat = stat()
        let isQueued: Bool =
            (self.fileSystem.isNetworkFileSystem || fstat(self.descriptor, &status) == 0 && status.st_nlink == 0)
            && self.fileSystem.queue.submit { [descriptor] in OpenFile.closeAndDecrementOpenCount(descriptor) }
        if !isQueued { Self.closeAndDecrementOpenCount(self.descriptor) }
    }

    private static func closeAndDecrementOpenCount(_ descriptor: CInt) {
        close(descriptor)
        Self.openFileCount.subtract(1, ordering: .relaxed)
    }

    /// Whether `status` describes this file, unchanged since it was opened.
    func isUnchanged(_ status: stat) -> Bool {
        let old: stat = self.fileStatus
        // The permissions may change within one tick of the clock that sets the times.
        return (status.st_dev, status.st_ino, status.st_size) == (old.st_dev, old.st_ino, old.st_size)
            && (status.st_mtim.tv_sec, status.st_ctim.tv_sec) == (old.st_mtim.tv_sec, old.st_ctim.tv_sec)
            && status.st_ctim.tv_nsec == old.st_ctim.tv_nsec
            && (status.st_mode, status.st_uid, status.st_gid) == (old.st_mode, old.st_uid, old.st_gid)
    }

    package enum ReadResult: Equatable {
        case bytes(Int)
        /// The data is not in the page cache.
        case wouldBlock
        /// The file was truncated or cannot be read.
        case failed
    }

    /// Fills `memory` from `offset`.
    ///
    /// `mayBlock` allows blocking disk I/O.
    package func read(from offset: Int, into memory: UnsafeMutableRawBufferPointer, mayBlock: Bool) -> ReadResult {
        var filled = 0
        while filled < memory.count {
            var vector = clinux_bytes(
                start: memory.baseAddress.map { $0 + filled },
                count: UInt(memory.count - filled)
            )
            let flags = mayBlock ? 0 : CLINUX_READ_CACHED
            let count = clinux_read_file(self.descriptor, &vector, 1, Int64(offset + filled), CInt(flags))
            if count > 0 {
                filled += count
            } else if count < 0, errno == EINTR {
                continue
            } else if count < 0, !mayBlock, errno == EAGAIN || errno == EOPNOTSUPP {
                // Some file systems, such as those of containers, do not support non-blocking reads.
                return .wouldBlock
            } else {
                return .failed
            }
        }
        return .bytes(filled)
    }

    /// Reads a range into memory.
    func readBytes(in byteRange: Range<Int>, mayBlock: Bool) throws(StaticFileError) -> [UInt8] {
        guard !byteRange.isEmpty else { return [] }
        var result = ReadResult.failed
        let bytes = [UInt8](unsafeUninitializedCapacity: byteRange.count) { memory, count in
            result = self.read(
                from: byteRange.lowerBound,
                into: UnsafeMutableRawBufferPointer(UnsafeMutableBufferPointer(rebasing: memory[..<byteRange.count])),
                mayBlock: mayBlock
            )
            count = result == .bytes(byteRange.count) ? byteRange.count : 0
        }
        switch result {
        case .bytes: return bytes
        case .wouldBlock: throw .wouldBlock
        // There is no errno to report: the read can fail because the file is being overwritten.
        case .failed: throw .failed(0)
        }
    }

    /// Whether the file is in the page cache up to byte offset `end`.
    ///
    /// Only the last byte is checked, on the assumption that the file was read into the cache in order.
    package func isInPageCache(upTo end: Int) -> Bool {
        withUnsafeTemporaryAllocation(byteCount: 1, alignment: 1) {
            self.read(from: end - 1, into: $0, mayBlock: false) != .wouldBlock
        }
    }

    /// Blocks until a range is in the page cache, without copying it.
    package func prefetch(from offset: Int, count: Int) {
        let devNull = open("/dev/null", O_WRONLY | O_CLOEXEC)
        guard devNull >= 0 else { return }
        defer { close(devNull) }
        var (position, left) = (off_t(offset), count)
        while left > 0 {
            let read = sendfile(devNull, self.descriptor, &position, left)
            guard read > 0 || (read < 0 && errno == EINTR) else { return }
            left -= max(0, read)
        }
    }
}
