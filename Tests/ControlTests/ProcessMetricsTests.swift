import NIOCore
import TestTraits
import Testing

@testable import Control

@Suite("Process metrics", .sockets)
struct ProcessMetricsTests {
    @Test("a process name may contain spaces and parentheses")
    func oddName() throws {
        let fields = (3...52).map { "\($0)" }.joined(separator: " ")
        let stat = try #require(ProcessStat(line: "1234 (a) b (c 9 9) \(fields)\n"))
        #expect(stat.userTicks == 14)
        #expect(stat.systemTicks == 15)
        #expect(stat.startTicksSinceBoot == 22)
        #expect(stat.residentPages == 24)
    }

    @Test(
        "a malformed line parses as nil",
        arguments: ["", "1 x", "1 (x) S 1 2", "1 (x) a b c d e f g h i j k l m n o p q r s t u v"]
    )
    func malformed(line: String) {
        #expect(ProcessStat(line: line) == nil)
    }

    @Test("memory, CPU time, descriptors and start time are reported")
    func ownProcess() throws {
        let lines = String(buffer: PrometheusTextEncoder.render(ProcessMetrics.read())).split(separator: "\n")
        func value(_ name: String) throws -> Double {
            try #require(lines.first { $0.hasPrefix(name) }?.split(separator: " ").last.flatMap { Double($0) })
        }
        #expect(try value("apus_process_resident_memory_bytes") > 1_000_000)
        #expect(try value("apus_process_cpu_seconds_total") >= 0)
        #expect(try value("apus_process_open_fds") >= 3)
        #expect(try value("apus_process_max_fds") > 3)
        #expect(try value("apus_process_start_time_seconds") > 1_600_000_000)
        #expect(try value("apus_build_info") == 1)
    }
}
