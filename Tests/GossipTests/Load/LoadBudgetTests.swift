import Base
import TestTraits
import Testing

@testable import Gossip

/// What load reports cost with thousands of backends.
@Suite struct LoadBudgetTests {
    /// One member's reports, and what a peer makes of them.
    private struct Stream {
        var builder = LoadReportMessageBuilder()
        var report = LoadReport(backendCounts: (0..<2_000).map { .init(key: BackendKey(rawValue: $0), inFlight: 0) })
        var budget: Int
        var expiry = PeerCountExpiry()
        var ticks = 0
        var bytes = 0
        var usage: UInt64 = 0
        var known: [BackendKey: UInt32] = [:]

        var wrongCounts: Int { report.backendCounts.count { known[$0.key] ?? 0 != $0.inFlight } }

        mutating func tick(isLost: Bool = false) {
            ticks += 1
            builder.update(report)
            for var message in builder.nextMessages(
                now: .milliseconds(100 * ticks),
                refreshPeriod: .seconds(1),
                maxMessageBytes: 1_100,
                wantsRelay: true,
                bytesPerSecond: budget
            ) {
                var writer = PayloadWriter(maxBytes: 1_101)
                let fits = writer.writeLoadReport(message)
                #expect(fits)
                bytes += writer.bytes.count
                guard !isLost else { continue }
                expiry.update(&message)
                for count in message.report.backendCounts { known[count.key] = count.inFlight }
                usage += message.report.rateLimitUsage.reduce(0) { $0 + $1.refillMicroseconds }
            }
        }
    }

    @Test func idle_backends_are_listed_only_if_essential() {
        var sparse = Stream(budget: 600_000)
        sparse.report.essentialCounts = [sparse.report.backendCounts[1_500]]
        for _ in 0..<10 { sparse.tick() }
        #expect(sparse.bytes < 400 && sparse.known[BackendKey(rawValue: 1_500)] == 0)
    }

    @Test(.long) func counts_outlast_an_outage_and_a_slow_refresh() {
        var stream = Stream(budget: 1_200)
        for index in 0..<2_000 { stream.report.backendCounts[index].inFlight = 1 }
        for _ in 0..<200 { stream.tick() }
        for tick in 0..<1_300 {
            stream.tick(isLost: tick < 1_000)
            if tick >= 1_000 { #expect(stream.wrongCounts == 0) }
        }
    }

    @Test(arguments: [(30, 10), (200, 60)])
    func a_lost_zero_is_repaired(lostTicks: Int, repairTicks: Int) {
        var stream = Stream(budget: 600_000)
        stream.report.backendCounts[7].inFlight = 3
        stream.tick()
        stream.report.backendCounts[7].inFlight = 0
        for _ in 0..<lostTicks { stream.tick(isLost: true) }
        #expect(stream.wrongCounts == 1)
        for _ in 0..<repairTicks { stream.tick() }
        #expect(stream.wrongCounts == 0)
    }

    @Test(arguments: [600_000, 1_200]) func changing_counts_do_not_crowd_out_rate_limit_usage(budget: Int) {
        var stream = Stream(budget: budget)
        for tick in 0..<40 {
            for index in 0..<2_000 { stream.report.backendCounts[index].inFlight += 1 }
            stream.report.rateLimitUsage = (0..<(tick < 10 ? 64 : 0)).map {
                .init(key: RateLimitBucketID(rawValue: $0), refillMicroseconds: 5)
            }
            stream.tick()
        }
        #expect(stream.usage == 10 * 64 * 5)
    }

    @Test(.long) func a_node_among_1024_receives_under_two_megabytes_a_second() {
        var (stream, random) = (
            Stream(budget: GossipStateMachine.loadBytesPerSecond / 1_023), FastRandomGenerator(seed: 1)
        )
        for _ in 0..<1_000 {
            for _ in 0..<2 { stream.report.backendCounts[random.nextIntBelow(2_000)].inFlight ^= 1 }
            stream.tick()
        }
        #expect(stream.wrongCounts == 0)
        // Relays pack 32 reports per tick. The 90 bytes cover a packet's envelope and its UDP and IP headers.
        let report = [UInt8](repeating: 0, count: stream.bytes / stream.ticks)
        var batch = LoadReportRelayBatch()
        for member in 0..<32 {
            _ = batch.addReport(report, from: MemberIdentity(name: "lb-host-10\(member)", epoch: 1 << 41))
        }
        let relayed = batch.takePayloads(maxPayloadBytes: 1_100).reduce(0) { $0 + $1.count + 90 }
        let perSecond = 10 * 32 * (relayed + report.count + 90)
        print("1,024 members with 2,000 backends: \(perSecond) bytes a second per node")
        #expect(perSecond < 2_000_000)
    }
}
