package import Glibc

/// File metadata for detecting changes without reading the file.
package struct FileChangeStamp: Hashable, Sendable {
    private let device: dev_t
    private let inode: ino_t
    private let size: off_t
    /// The seconds and nanoseconds of mtime and ctime.
    private let modificationAndChangeTimes: [Int]
    package let isWorldReadable: Bool

    /// Reads the metadata at a path, following symlinks; nil if the file does not exist.
    package init?(path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        self.init(status)
    }

    package init(_ status: stat) {
        self.device = status.st_dev
        self.inode = status.st_ino
        self.size = status.st_size
        self.modificationAndChangeTimes = [status.st_mtim, status.st_ctim].flatMap { [$0.tv_sec, $0.tv_nsec] }
        self.isWorldReadable = status.st_mode & S_IROTH != 0
    }

    /// Whether the file was modified within the last second, so that its writer may not have finished.
    package var isRecentlyModified: Bool {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return (now.tv_sec - 1...now.tv_sec + 1).contains(self.modificationAndChangeTimes[0])
    }
}
