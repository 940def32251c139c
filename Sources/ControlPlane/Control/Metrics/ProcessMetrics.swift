import Base
import Glibc

/// Process metrics, read from `/proc` on each scrape.
enum ProcessMetrics {
    /// Returns memory, CPU, file descriptor and build metrics, omitting any that cannot be read.
    static func read() -> [MetricFamily] {
        let build: [MetricLabel] = [.init("version", BuildInfo.version), .init("build", BuildInfo.buildDescription)]
        let stat: ProcessStat? = contents(of: "/proc/self/stat").flatMap(ProcessStat.init(line:))
        return MetricFamily.makeFamilies(buildMetrics, [(build, 1)])
            + MetricFamily.makeFamilies(processMetrics, [([], stat)])
    }

    private static let ticksPerSecond: Double = Double(max(1, sysconf(Int32(_SC_CLK_TCK))))
    private static let pageSize: Int = max(1, sysconf(Int32(_SC_PAGESIZE)))

    private static let buildMetrics: [MetricDefinition<Int>] = [
        .gauge("apus_build_info", "Build information; the value is always 1.") { $0 }
    ]

    private static let processMetrics: [MetricDefinition<ProcessStat?>] = [
        .gauge("apus_process_resident_memory_bytes", "Resident memory.") { stat in
            stat.map { Int(clamping: $0.residentPages) &* pageSize }
        },
        .doubleCounter("apus_process_cpu_seconds_total", "Total user and system CPU time.") { stat in
            stat.map { Double($0.userTicks &+ $0.systemTicks) / ticksPerSecond }
        },
        .doubleGauge("apus_process_start_time_seconds", "Process start time in Unix seconds.") { stat in
            guard let stat, let bootTime = bootTime() else { return nil }
            return Double(bootTime) + Double(stat.startTicksSinceBoot) / ticksPerSecond
        },
        .gauge("apus_process_open_fds", "Open file descriptors.") { _ in openDescriptorCount() },
        .doubleGauge("apus_process_max_fds", "Maximum number of open file descriptors.") { _ in
            var limit = rlimit()
            return getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 ? Double(limit.rlim_cur) : nil
        },
    ]

    /// Seconds since the epoch at which the host started.
    private static func bootTime() -> Int? {
        contents(of: "/proc/stat")?
            .components(separatedByASCII: "\n")
            .first { $0.hasPrefix("btime ") }
            .flatMap { Int($0.dropFirst("btime ".count)) }
    }

    /// Reads a `/proc` file, or returns nil on failure.
    private static func contents(of path: String) -> String? {
        // `/proc/stat` of a host with hundreds of cores stays below a MiB.
        (try? FileContents(path: path, maxSize: 1 << 20)).map { String(decoding: $0.bytes, as: UTF8.self) }
    }

    private static func openDescriptorCount() -> Int? {
        guard let directory = opendir("/proc/self/fd") else { return nil }
        defer { closedir(directory) }
        var count = 0
        while readdir(directory) != nil { count += 1 }
        // Exclude ".", ".." and the descriptor used to read the directory.
        return max(0, count - 3)
    }
}
