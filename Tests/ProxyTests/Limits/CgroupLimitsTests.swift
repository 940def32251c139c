import TestTraits
import Testing

@testable import Proxy

@Suite("Control group limits", .sockets)
struct CgroupLimitsTests {
    /// A process in the group `/slice/unit`; relative paths are below `/sys/fs/cgroup`.
    private func group(_ files: [String: String]) -> CgroupLimits {
        let files = files.merging(["/proc/self/cgroup": "0::/slice/unit"]) { existing, _ in existing }
        return CgroupLimits { path in
            files[String(path.trimmingPrefix("/sys/fs/cgroup/"))]?.split(separator: "\n").map(String.init) ?? []
        }
    }

    @Test func the_lowest_CPU_limit_applies() {
        #expect(self.group(["slice/unit/cpu.max": "max 100000", "cpu.max": "1 0"]).coreLimit == nil)
        #expect(self.group(["slice/unit/cpu.max": "150000 100000"]).coreLimit == 2)
        #expect(self.group(["slice/unit/cpu.max": "400000 100000", "slice/cpu.max": "5000 10000"]).coreLimit == 1)
        #expect(self.group(["slice/unit/cpuset.cpus.effective": "0-3,8"]).coreLimit == 5)
        #expect(self.group(["/proc/self/status": "Name:\tapus\nCpus_allowed_list:\t2,4-5"]).coreLimit == 3)
    }

    @Test func the_lowest_memory_limit_applies() throws {
        #expect(self.group(["slice/unit/memory.max": "max"]).memoryLimit == nil)
        let own = try #require(self.group(["slice/unit/memory.max": "9", "slice/unit/memory.high": "7"]).memoryLimit)
        let shared = try #require(self.group(["slice/unit/memory.max": "9", "slice/memory.high": "5"]).memoryLimit)
        #expect(own == (7, true))
        #expect(shared == (5, false))
    }

    @Test func version_1_has_a_hierarchy_per_controller() {
        let group = self.group([
            "/proc/self/cgroup": "5:memory:/a\n4:cpu,cpuacct:/b\n0::/c", "memory/a/memory.limit_in_bytes": "7",
            "cpu/b/cpu.cfs_quota_us": "300", "cpu/b/cpu.cfs_period_us": "100",
            "cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100",
        ])
        #expect(group.coreLimit == 3 && group.memoryLimit?.bytes == 7)
    }

    @Test func socket_buffers_count_only_against_the_own_hard_limit() {
        let files = ["slice/unit/memory.max": "1000", "slice/unit/memory.stat": "anon 200\nsock_x 7\nsock 300"]
        #expect(self.group(files).socketBufferRoom(heapBytes: 100) == 200)
        #expect(self.group(files).socketBufferRoom(heapBytes: 400) == 100)
        #expect(self.group(files).socketBufferRoom(heapBytes: 900) == 0)
        let others = ["slice/unit/memory.max": "max", "slice/unit/memory.high": "1000", "slice/memory.max": "1000"]
        #expect(self.group(others).socketBufferRoom(heapBytes: 100) == nil)
    }
}
