import Backends
import Encoders
import Logging
import NIOConcurrencyHelpers
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct NodeBudgetTests {
    /// Uploads a chunked body to a backend that does not read, and returns whether the request got that far.
    private func upload(_ kibibytes: Int, to host: String, _ sites: TwoSites) throws -> Bool {
        let client = try sites.request(host, method: "POST", rest: "Transfer-Encoding: chunked\r\n\r\n")
        sites.send(
            "\(String(kibibytes << 10, radix: 16))\r\n" + TwoSites.body(kibibytes: kibibytes),
            "\r\n0\r\n\r\n",
            from: client
        )
        sites.harness.awaitDisk()
        sites.harness.connector.pendingConnects.first?.wire.pause()
        return try sites.harness.accept() != nil
    }

    @Test func without_a_disk_uploads_leave_room_for_small_bodies_and_other_pools() throws {
        try TwoSites.run(pools: ", request_buffering: true", node: ", state_directory: /nonexistent") {
            sites,
            harness in
            harness.worker.requestBufferUsage.setLimit(1 << 20)
            let passed = try [(700, "a"), (100, "a"), (10, "a"), (100, "b")].map { try self.upload($0, to: $1, sites) }
            #expect(passed == [true, false, true, true])
        }
    }

    @Test(
        arguments: ["", ", request_buffering: true"],
        [(percent: 96, kibibytes: 100, isEnded: true), (50, 100, false), (96, 10, false)]
    )
    func waiting_uploads_count_as_stalled(keys: String, load: (percent: Int, kibibytes: Int, isEnded: Bool)) throws {
        try TwoSites.run(pools: keys) { sites, harness in
            let memory = SimulatedMemory(harness, mebibytes: 1, percent: 10)
            let rest = "Content-Length: 900000\r\n\r\n" + TwoSites.body(kibibytes: load.kibibytes)
            let client = try sites.request(method: "POST", rest: rest)
            #expect(!client.isClosed)
            memory.use(percent: load.percent)
            #expect(client.isClosed == load.isEnded && client.text == "")
            #expect(harness.worker.inFlightCount == (load.isEnded ? 0 : 1))
        }
    }

    @Test func one_pool_leaves_encoder_memory_for_others() throws {
        try TwoSites.run { _, harness in
            let scheduler = CompressionScheduler(eventLoop: harness.loop)
            let kind = CompressionScheduler.EncoderKind(coding: .gzip, level: 4, isLowMemory: false)
            let counts = ["a", "b"].map { pool in
                (0..<10_000).count { _ in scheduler.reserveEncoderMemory(kind, pool: pool) }
            }
            #expect(counts[0] < 10_000 && counts[1] > counts[0] / 5)
            scheduler.releaseEncoderMemory(kind, pool: "b")
            #expect(scheduler.reserveEncoderMemory(kind, pool: "b"))
        }
    }

    @Test(arguments: [
        (usage: 84, limit: 1, ended: 0), (usage: 86, limit: 1, ended: 2), (usage: 99, limit: 100, ended: 0),
    ])
    func near_the_memory_limit_the_largest_pool_loses_stalled_transfers(usage: Int, limit: Int, ended: Int) throws {
        try TwoSites.run { sites, harness in
            let percent = NIOLockedValueBox(50)
            let memoryGuard = MemoryGuard(logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }) {
                percent.withLockedValue { ($0 * (limit << 20)) / 100 }
            }
            memoryGuard.setLimit(limit << 20)
            for worker in harness.server.workers { worker.memoryGuard = memoryGuard }
            let response = "\r\n" + TwoSites.body(kibibytes: 100)
            let other = try sites.stalledDownload(response, host: "b").client
            let heavy = try (0..<6).map { _ in try sites.stalledDownload(response, worker: 1).client }
            percent.withLockedValue { $0 = usage }
            harness.advanceTime(.milliseconds(limit == 1 ? 5 : 100))
            #expect(heavy.count { $0.isClosed } == ended && !other.isClosed)
            #expect(memoryGuard.pausesReads(on: harness.worker) == (ended > 0))
            percent.withLockedValue { $0 = 50 }
            harness.advanceTime(.milliseconds(10))
            #expect(!memoryGuard.pausesReads(on: harness.worker))
        }
    }
}
