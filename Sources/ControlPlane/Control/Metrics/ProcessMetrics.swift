import Base
import Glibc

/// Process metrics, read from `/proc` on each scrape.
package enum ProcessMetrics {
    /// Returns memory, CPU, file descriptor and build metrics, omitting any that cannot be read.
    package static func read() -> [MetricFamily] {
        var families = [
            MetricFamily(
                name: "apus_build_info",
                help: "Build information; the value is always 1.",
                kind: .gauge,
                samples: [
                    .init(
                        [.init("version", BuildInfo.version), .init("build", BuildInfo.buildDescription)],
                        .integer(1)
                    )
                ]
            )
        ]
        if let stat = contents(of: "/proc/self/stat").flatMap(ProcessStat.init(line:)) {
            families += processStatMetrics(stat)
        }
        if let count = openDescriptorCount() {
            families.append(gauge("open_fds", "Open file descriptors.", .integer(count)))
        }
        var limit = rlimit()
        if getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 {
            families.append(gauge("max_fds", "Maximum number of open file descriptors.", .real(Double(limit.rlim_cur))))
        }
        return families
    }

    private static func processStatMetrics(_ stat: ProcessStat) -> [MetricFamily] {
        let ticksPerSecond = Double(max(1, sysconf(Int32(_SC_CLK_TCK))))
        let pageSize = max(1, sysconf(Int32(_SC_PAGESIZE)))
        let resident = Int(clamping: stat.residentPages).multipliedReportingOverflow(by: pageSize).partialValue
        var families = [
            gauge("resident_memory_bytes", "Resident memory.", .integer(resident)),
            MetricFamily(
                name: "apus_process_cpu_seconds_total",
                help: "Total user and system CPU time.",
                kind: .counter,
                samples: [.init(.real(Double(stat.userTicks &+ stat.systemTicks) / ticksPerSecond))]
            ),
        ]
        if let bootTime = bootTime() {
            let start = Double(bootTime) + Double(stat.startTicksSinceBoot) / ticksPerSecond
            families.append(gauge("start_time_seconds", "Process start time in Unix seconds.", .real(start)))
        }
        return families
    }

    private static func gauge(_ name: String, _ help: String, _ value: MetricSample.Value) -> MetricFamily {
        MetricFamily(name: "apus_process_\(name)", help: help, kind: .gauge, samples: [.init(value)])
    }

    /// Seconds since the epoch at which the host started.
    private static func bootTime() -> Int? {
        contents(of: "/proc/stat")?
            .split(separator: "\n")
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
