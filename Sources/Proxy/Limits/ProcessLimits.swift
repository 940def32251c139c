import Glibc

/// The process's file descriptor and memory limits.
enum ProcessLimits {
    /// Raises the soft open file limit to the hard limit.
    ///
    /// It is usually kept low for programs that use select(2).
    ///
    /// - Returns: The resulting limit.
    static func raiseOpenFileLimit() -> Int {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else { return 1_024 }
        if limit.rlim_cur < limit.rlim_max {
            var raised = limit
            raised.rlim_cur = limit.rlim_max
            if setrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &raised) == 0 { limit = raised }
        }
        return Int(clamping: limit.rlim_cur)
    }

    /// The resident set size in bytes.
    static var residentMemory: Int? { self.memoryBytes?.resident }

    /// The resident bytes that are not file-backed.
    static var anonymousMemory: Int? { self.memoryBytes.map { $0.resident - $0.shared } }

    private static var memoryBytes: (resident: Int, shared: Int)? {
        // The total, resident and file-backed page counts; see proc_pid_statm(5).
        let pages = self.firstLine(of: "/proc/self/statm")?.split(separator: " ").prefix(3).compactMap { Int($0) } ?? []
        guard pages.count == 3 else { return nil }
        let size = max(1, sysconf(CInt(_SC_PAGESIZE)))
        return (pages[1] * size, pages[2] * size)
    }

    /// The available memory in bytes: the machine's, or a lower cgroup limit (cgroups(7)).
    ///
    /// `isOwn` is true if the limit applies to this process alone.
    static var memoryLimit: (bytes: Int, isOwn: Bool) {
        let machine = max(1, sysconf(CInt(_SC_PHYS_PAGES))) * max(1, sysconf(CInt(_SC_PAGESIZE)))
        let root = "/sys/fs/cgroup"
        var limits = [machine]
        // cgroup v2 has a single hierarchy, and every ancestor's limit applies.
        var group = self.firstLine(of: "/proc/self/cgroup").map { $0.hasPrefix("0::/") ? $0.dropFirst(3) : "" } ?? ""
        let own = self.firstLine(of: "\(root)\(group)/memory.max").flatMap { Int($0) }
        while true {
            limits += [self.firstLine(of: "\(root)\(group)/memory.max").flatMap { Int($0) }].compactMap(\.self)
            guard let end = group.lastIndex(of: "/") else { break }
            group = group[..<end]
        }
        limits += [self.firstLine(of: "\(root)/memory/memory.limit_in_bytes").flatMap { Int($0) }].compactMap(\.self)
        let least = limits.min() ?? machine
        return (least, least < machine && own == least)
    }

    private static func firstLine(of path: String) -> String? {
        guard let file = fopen(path, "re") else { return nil }
        defer { fclose(file) }
        var buffer = [CChar](repeating: 0, count: 4_096)
        guard fgets(&buffer, CInt(buffer.count), file) != nil else { return nil }
        let line = buffer.prefix { $0 != 0 && $0 != 10 }
        return String(decoding: line.map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
    }
}
