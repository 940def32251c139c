/// The CPU and memory limits of the process's control group and its ancestors (cgroups(7)).
struct CgroupLimits {
    private static let mountPath = "/sys/fs/cgroup"

    /// Returns the lines of a file, or none if the file cannot be read.
    let readLines: (_ path: String) -> [String]

    /// The lowest memory limit in bytes, and whether it is set on the process's own group.
    ///
    /// `memory.high` counts as a limit, because the kernel throttles a process heavily above it.
    var memoryLimit: (bytes: Int, isExclusive: Bool)? {
        let limits = self.directories(ofController: "memory").map { directory in
            ["memory.max", "memory.high", "memory.limit_in_bytes"].flatMap {
                self.firstLineFields(in: "\(directory)/\($0)")
            }
            .compactMap { Int($0) }.min()
        }
        return limits.compactMap(\.self).min().map { (max(1, $0), limits.first == $0) }
    }

    /// Returns the bytes that socket buffers may claim until the next measurement, or nil if they are not limited.
    ///
    /// Only `memory.max` of the process's own group counts: cgroup v2 charges the buffers to it and cannot reclaim them.
    /// They get half of the room below 90% of it, since the transfers that fill them need heap too.
    func socketBufferRoom(heapBytes: Int) -> Int? {
        guard let directory = self.directories(ofController: "memory").first,
            let limit = self.firstLineFields(in: "\(directory)/memory.max").first.flatMap({ Int($0) })
        else { return nil }
        let lines: [String] = self.readLines("\(directory)/memory.stat")
        func bytes(_ key: String) -> Int {
            lines.first { $0.hasPrefix(key + " ") }.flatMap { Int($0.dropFirst(key.count + 1)) } ?? 0
        }
        // The group's `anon` includes other instances in the same container.
        return max(0, limit / 10 * 9 - max(heapBytes, bytes("anon")) - bytes("sock")) / 2
    }

    /// The number of cores that CPU quotas, CPU sets and the affinity mask allow, or nil if none is known.
    var coreLimit: Int? {
        let quotas = self.directories(ofController: "cpu").compactMap { directory -> Int? in
            let words = ["cpu.max", "cpu.cfs_quota_us", "cpu.cfs_period_us"].flatMap {
                self.firstLineFields(in: "\(directory)/\($0)")
            }
            guard words.count >= 2, let quota = Int(words[0]), let period = Int(words[1]), quota > 0, period > 0
            else { return nil }
            return (quota - 1) / period + 1
        }
        let sets = self.directories(ofController: "cpuset").flatMap {
            self.firstLineFields(in: "\($0)/cpuset.cpus.effective")
        }
        let affinity = self.readLines("/proc/self/status").filter { $0.hasPrefix("Cpus_allowed_list:") }
            .compactMap { $0.split(whereSeparator: \.isWhitespace).last }
        return (quotas + (sets + affinity).map(Self.coreCount)).filter { $0 > 0 }.min()
    }

    /// Counts the cores in a list such as `0-3,8`.
    private static func coreCount(inCPUList list: Substring) -> Int {
        list.split(separator: ",").reduce(0) { count, range in
            let bounds = range.split(separator: "-").compactMap { Int($0) }
            guard let first = bounds.first, let last = bounds.last else { return count }
            return count + last - first + 1
        }
    }

    /// The directories of a controller's files, from the process's own group up to the root.
    private func directories(ofController controller: Substring) -> [String] {
        // Each line is `ID:CONTROLLERS:PATH`, and the line of cgroup v2 names no controllers.
        let entries = self.readLines("/proc/self/cgroup")
            .map { $0.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false) }.filter { $0.count == 3 }
        let version1 = entries.first { $0[1].split(separator: ",").contains(controller) }
        let mount = version1 == nil ? Self.mountPath : "\(Self.mountPath)/\(controller)"
        let path = (version1 ?? entries.first { $0[1].isEmpty })?[2].split(separator: "/") ?? []
        return (0...path.count).reversed().map { ([mount[...]] + path.prefix($0)).joined(separator: "/") }
    }

    private func firstLineFields(in path: String) -> [Substring] {
        self.readLines(path).first?.split(separator: " ") ?? []
    }
}
