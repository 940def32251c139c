import ApusConfiguration
import Backends
import Base
import ClientLimits
import NIOCore
import SharedTables
import TestTraits
import Testing

@testable import Certificates
@testable import Proxy
@testable import Tracing

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct MemorySharesTests {
    private func run(maxMemory: String = "1024GiB", _ body: (ProxyHarness) throws -> Void) throws {
        let harness = try ProxyHarness(
            web: #"pool: main, basic_auth: {users: {ann: "{PLAIN}secret"}}"#,
            rest: "node: {max_memory: \(maxMemory)}\ntraces: {to: \"http://127.0.0.1:1\"}"
        )
        defer { harness.end() }
        // The test process may itself exceed the limit.
        _ = SimulatedMemory(harness, mebibytes: 1_024, percent: 10)
        try body(harness)
    }

    private func addTokens(mebibytes: Int, to harness: ProxyHarness) {
        for number in 0..<mebibytes * 16 {
            harness.server.listenerResources.authCache.results.insert(
                .init(value: .valid(AuthenticatedClient()), bytes: 64 << 10, expiry: .max),
                for: CredentialKey(words: SIMD4(repeating: UInt64(number))),
                rank: .token
            )
        }
    }

    @Test func the_sweep_frees_the_results_of_requests() throws {
        try self.run { harness in
            let results = harness.server.listenerResources.authCache.results
            let client = try harness.sendGET("/", ["Authorization: Basic YW5uOng="])
            harness.awaitAuthResults()
            #expect(client.text.hasPrefix("HTTP/1.1 401") && results.budget.bufferedBytes > 0)
            // The simulated clock starts at the host's boot, so the result has expired by the real one.
            harness.server.sweepCredentials()
            #expect(results.budget.bufferedBytes == 0)
        }
    }

    @Test(arguments: [("64MiB", 4...8, 512, 8_192), ("1GiB", 20...20, 4_096, 131_072)])
    func limits_follow_max_memory(maxMemory: String, tokenMebibytes: ClosedRange<Int>, parsed: Int, names: Int) throws {
        try self.run(maxMemory: maxMemory) { harness in
            let resources = harness.server.listenerResources
            self.addTokens(mebibytes: 20, to: harness)
            #expect(tokenMebibytes.contains(resources.authCache.results.budget.bufferedBytes >> 20))
            let domains = resources.issuedCertificates.domains
            #expect(DomainLookup(domains, besides: []).parsedCapacity == parsed)
            #expect(domains.nameCapacity.withLockedValue { $0 } == names)
        }
    }

    @Test func caches_and_queued_spans_give_way_in_a_shortage() throws {
        try self.run { harness in
            let (server, bodies) = (harness.server, harness.worker.filterResources.compressionScheduler.cache)
            var batch = SpanBatch()
            while batch.encodedSpans.count < 64 << 10 {
                var span = SpanRecord(TraceContext(traceID: .init(high: 0, low: 1), spanID: 1, flags: 1), parent: nil)
                span.end(httpMethod: "GET", times: (1, 2), hasFailed: false, into: &batch)
            }
            func fill() {
                self.addTokens(mebibytes: 4, to: harness)
                for key in 0..<64 {
                    server.spanExporter.enqueue(batch)
                    let body = CompressionCache.Body()
                    body.uncompressed = ByteBuffer(repeating: 0, count: 64 << 10)
                    bodies.endCacheFill(forKey: key, storing: body)
                }
            }
            let budgets = [
                server.listenerResources.authCache.results.budget, server.spanExporter.budget, bodies.budget,
            ]
            fill()
            #expect(budgets.map { $0.bufferedBytes >> 20 } == [4, 4, 4])
            // The node has stopped watching its memory by then.
            harness.advanceTime(.seconds(3))
            _ = SimulatedMemory(harness, mebibytes: 1_024, percent: 83)
            #expect(budgets.allSatisfy { $0.bufferedBytes <= 1 << 20 } && bodies.cachedBytes == 0)
            #expect(server.spanExporter.counts.dropped > 0)
            fill()
            #expect(budgets.allSatisfy { $0.bufferedBytes <= 1 << 20 } && bodies.cachedBytes == 0)
        }
    }

    @Test(arguments: [(50, 0, false), (85, 10, false), (85, 0, true)])
    func oidc_sessions_give_way_last_and_logouts_and_bans_never(used: Int, optional: Int, evicts: Bool) throws {
        try self.run { harness in
            let server = harness.server
            let (sessions, bans) = (server.oidcSessions.sessionTable, server.bans.clientBans)
            let keys = (0..<2_000).map { SharedTableKey(high: 0, low: $0, kind: 0) }
            for key in keys {
                var entry = SharedTableEntry(writtenAt: 1, validUntil: 10 + key.low, retainedUntil: .max)
                (entry.isManual, entry.content) = (key.low < 100, .init(repeating: 0, count: key.low < 100 ? 0 : 2_000))
                for table in [sessions, bans] { table.merge([SharedTableRecord(key, entry)], now: 1) }
            }
            let shares = MemoryShares(
                resources: server.listenerResources,
                spanExporter: server.spanExporter,
                workers: server.workers
            )
            shares.update(MemoryUsage(bytes: used * 80_000, optionalBytes: optional * 80_000, limit: 8_000_000))
            #expect(evicts ? (1_500_000...2_000_000).contains(sessions.memoryBytes) : sessions[keys[100]] != nil)
            #expect(keys.prefix(100).allSatisfy { sessions[$0] != nil } && sessions[keys[1_999]] != nil)
            #expect(keys.allSatisfy { bans[$0] != nil })
        }
    }
}
