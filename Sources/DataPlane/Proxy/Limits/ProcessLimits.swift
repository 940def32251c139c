import Glibc
import NIOCore

/// The process's file descriptor, memory and CPU limits.
package enum ProcessLimits {
    /// Raises the soft open file limit to the hard limit.
    ///
    /// It is usually kept low for programs that use select(2).
    static func raiseOpenFileLimit() {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return }
        limit.rlim_cur = limit.rlim_max
        setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit)
    }

    /// The current open file limit, which prlimit(1) can change.
    static var openFileLimit: Int { sysconf(CInt(_SC_OPEN_MAX)) }

    /// The resident bytes that are not file-backed, and that the kernel therefore cannot reclaim.
    static var anonymousMemoryBytes: Int? {
        // The total, resident and file-backed page counts; see proc_pid_statm(5).
        let pages =
            self.lines(of: "/proc/self/statm").first?.split(separator: " ").prefix(3).compactMap { Int($0) } ?? []
        guard pages.count == 3 else { return nil }
        let size = max(1, sysconf(CInt(_SC_PAGESIZE)))
        return (pages[1] - pages[2]) * size
    }

    /// The available memory in bytes: the machine's, or a lower cgroup limit (cgroups(7)).
    ///
    /// `isExclusive` is true if the limit applies to this process alone.
    static var memoryLimit: (bytes: Int, isExclusive: Bool) {
        let machine = max(1, sysconf(CInt(_SC_PHYS_PAGES))) * max(1, sysconf(CInt(_SC_PAGESIZE)))
        guard let limit = CgroupLimits(readLines: self.lines).memoryLimit, limit.bytes < machine else {
            return (machine, false)
        }
        return limit
    }

    /// The bytes that socket buffers may claim under the cgroup's memory limit, or nil without one.
    static var socketBufferRoom: Int? {
        CgroupLimits(readLines: self.lines).socketBufferRoom(heapBytes: self.anonymousMemoryBytes ?? 0)
    }

    /// The number of cores that the process can keep busy.
    package static var usableCoreCount: Int {
        min(System.coreCount, CgroupLimits(readLines: self.lines).coreLimit ?? .max)
    }

    private static func lines(of path: String) -> [String] {
        guard let file = fopen(path, "re") else { return [] }
        defer { fclose(file) }
        var buffer = [UInt8](repeating: 0, count: 16_384)
        let count = Int(fread(&buffer, 1, buffer.count, file))
        return buffer.prefix(count).split(separator: UInt8(ascii: "\n")).map { String(decoding: $0, as: UTF8.self) }
    }
}
