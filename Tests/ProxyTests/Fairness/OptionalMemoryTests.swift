import Backends
import Encoders
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct OptionalMemoryTests {
    @Test(arguments: [(400, [300, 250, 500, 450]), (780, [110, 60, 120, 70]), (1_000, [0, 0, 0, 0])])
    func grants_follow_the_room(used: Int, grants: [Int]) {
        let memory = OptionalMemory()
        let budgets = [100, 0, 50, 50].map { held in
            let budget = BufferBudget()
            budget.add(held, to: budget.unrouted)
            return budget
        }
        for budget in budgets.prefix(2) { memory.register(budget) }
        for budget in budgets.suffix(2) { memory.register(budget) { _ in } }
        #expect(memory.update(usedBytes: used, limit: 1_000).optionalBytes == 200)
        #expect(budgets.map { $0.unusedGrant + $0.bufferedBytes } == grants)
    }

    @Test(arguments: [(1_430, 164), (1_450, 100)])
    func buffers_count_as_stalled_only_beyond_their_allowance(bytes: Int, minStalledBytes: Int) {
        #expect(MemoryUsage(bytes: bytes, optionalBytes: 64, limit: 1_600).minStalledBytes == minStalledBytes)
    }

    /// Every download begins before any backend sends its body, and other memory use grows while the buffers are full.
    @Test(arguments: [(60, 80), (70, 84), (70, 86), (79, 84), (84, 84), (10, 60)], [true, false])
    func response_buffering_ends_no_download(percent: (before: Int, after: Int), isOn: Bool) throws {
        try TwoSites.run(pools: ", response_buffering: \(isOn)") { sites, harness in
            let memory = SimulatedMemory(harness, mebibytes: 8, percent: percent.before)
            let downloads = try (0..<16).map { _ in try sites.stalledDownload("Content-Length: \(128 << 10)\r\n\r\n") }
            for (_, backend) in downloads { sites.send(TwoSites.body(kibibytes: 128), from: backend) }
            let held = harness.worker.responseBufferUsage.bufferedBytes
            #expect((held > 0) == (isOn && percent.before < 80))
            #expect(held <= max(0, 80 - percent.before) * (8 << 20) / 200 + (128 << 10))
            memory.use(percent: percent.after)
            #expect(downloads.count { sites.read($0.client).utf8.count == 128 << 10 } == 16)
        }
    }

    @Test func full_buffers_do_not_take_the_node_past_its_limit() throws {
        try TwoSites.run(pools: ", response_buffering: true") { sites, harness in
            let memory = SimulatedMemory(harness, mebibytes: 4, percent: 10)
            let (client, backend) = try sites.stalledDownload("\r\n")
            sites.send(TwoSites.body(kibibytes: 800), from: backend)
            memory.use(percent: 65)
            #expect(!client.isClosed)
            memory.use(percent: 70)
            #expect(client.isClosed)
        }
    }

    @Test(arguments: [40, 82]) func without_room_no_upload_streams_and_nothing_is_compressed(percent: Int) throws {
        try TwoSites.run(pools: ", request_buffering: true") { sites, harness in
            _ = SimulatedMemory(harness, mebibytes: 8, percent: percent)
            _ = try sites.request(method: "POST", rest: "Content-Length: 900000\r\n\r\n" + TwoSites.body(kibibytes: 99))
            harness.awaitDisk()
            #expect(harness.inFlight == [0])
            let scheduler = harness.worker.filterResources.compressionScheduler
            let kind = CompressionScheduler.EncoderKind(coding: .gzip, level: 4, isLowMemory: false)
            let compresses = scheduler.reserveEncoderMemory(kind, pool: "a")
            #expect(compresses == (percent < 80))
            if compresses { scheduler.releaseEncoderMemory(kind, pool: "a") }
        }
    }
}
