import Base
import Caching
import Glibc
import NIOCore
import TestSupport

@testable import ApusConfiguration
@testable import ConfigurationReader
@testable import EventLoops
@testable import Proxy

/// Drawn visitors, edits, purges, outages, stalls, reloads, memory shortages and a rejected rollout, in ticks of 100 ms.
///
/// With the cache, a crowd then asks for one page while the backends struggle.
final class CacheSchedule {
    private enum Rollout { case pending, watched, rolledBack }

    private static let pools = [
        "", ", response_buffering: true", ", abort_on_close: true", ", max_connections: 2, queue: {timeout: 60s}",
        ", keepalive: 0", ", retries: {on: [503, reset], per_try_timeout: 300ms, hedge: true}",
    ]
    /// Pairs of visitors that a backend tells apart.
    private static let audiences: [[[String: String]]] = [
        [["cookie": "id=ann"], ["cookie": "id=bob"]],
        [["cookie": "_ga=1"], ["cookie": "_ga=2; id=ann"]],
        [["cookie": "_ga=1"], ["authorization": "Bearer bob"]],
        [["x-sessiontoken": "ann"], ["x-clientsecret": "bob"]],
        [["x-forwarded-host": "b"], ["x-forwarded-host": "c"]],
        [["forwarded": "for=203.0.113.1;host=b"], ["forwarded": "for=203.0.113.2;host=c"]],
    ]

    let backend: MarkingBackend
    let hasOutages: Bool
    private(set) var visits: [CacheVisit] = []
    private(set) var violations: [String] = []
    private(set) var backgroundTicks = 0
    /// The requests that reached a backend before the crowd came.
    private(set) var fetches = 0
    private let harness: ProxyHarness
    private let isCached: Bool
    private var configuration: Configuration
    private var random: FastRandomGenerator
    private var rollout = Rollout.pending
    private var site = "one"
    private var purgedVersion = 0
    private var tick = 0

    init(seed: Int, isCached: Bool) throws {
        (self.isCached, random) = (isCached, FastRandomGenerator(seed: UInt64(seed)))
        configuration = try Self.configuration(site, random.element(Self.pools), rollout, isCached)
        harness = try ProxyHarness(configuration, workers: 2)
        (backend, hasOutages) = (MarkingBackend(harness, seed: UInt64(seed)), random.chance(50))
        let memory = SimulatedMemory(harness, mebibytes: 64, percent: 10)
        let pages = (0..<2).map { _ in random.element(MarkingBackend.pages.keys.sorted()) }
        let audience = random.element(Self.audiences) + [[:], [:]]
        while tick < 80 || isBusy && tick < 600 {
            switch tick < 60 ? random.nextIntBelow(60) : -1 {
            case 0:
                site = random.element([site, "one", "two"])
                try reload(random.element(Self.pools))
            case 1, 2: editAndPurge()
            case 3: memory.use(percent: random.element([10, 10, 82]))
            case 4...7: backend.isFailing = hasOutages && random.chance(50)
            case 8...10: backend.version += 1
            case 11...13: try advanceRollout()
            case 14: backend.stallNextRequest(ticks: 40 + random.nextIntBelow(40))
            case 30...:
                for _ in 0...random.nextIntBelow(2) { try drawVisit(random.element(pages), random.element(audience)) }
            default: break
            }
            try advance()
        }
        memory.use(percent: 10)
        fetches = backend.requestCount
        if isCached { try sendCrowd(random.element(audience).filter { $0.key.contains("forwarded") }) }
        end()
    }

    private static func configuration(_ site: String, _ pool: String, _ rollout: Rollout, _ isCached: Bool) throws
        -> Configuration
    {
        let ports = rollout == .watched ? [3, 4] : MarkingBackend.stablePorts
        let yaml = """
            listeners:
              web:
                address: "127.0.0.1:0"
                cache: \(isCached ? "{ttl: 500ms, stale_if_error: 1h}" : "off")
                cors: {origins: ["https://en.example"]}
                trusted_proxies: [192.0.2.1]
                trusted_headers: [x-forwarded-host, forwarded]
                routes:
                  - pool: main
                    request_headers: {set: {x-site: \(site)}}
                    response_headers: {add: {x-visitor: "${cookie:id|none}"}}
            pools: {main: {backends: \(ports.map { "192.0.2.9:\($0)" })\(pool)}}
            """
        return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
    }

    private var isBusy: Bool { harness.server.workers.contains { $0.inFlightCount > 0 } }
    private var store: CacheStore { harness.server.listenerResources.cache.store }

    private func reload(_ pool: String) throws {
        configuration = try Self.configuration(site, pool, rollout, isCached)
        try harness.reload(configuration)
    }

    private func advanceRollout() throws {
        guard rollout != .rolledBack else { return }
        rollout = rollout == .pending ? .watched : .rolledBack
        let (old, definitions) = (configuration, harness.server.poolDefinitions)
        definitions.beginChange()
        try reload(random.element(Self.pools))
        definitions.endChange(
            from: old,
            to: configuration,
            isWatched: rollout == .watched,
            isRollback: rollout == .rolledBack
        )
    }

    private func editAndPurge() {
        backend.version += 1
        purgedVersion = backend.version
        harness.server.purgeCache([random.chance(50) ? .all : .tag("pages")])
        if random.chance(50) { store.sweep(now: 0) { _ in false } }
    }

    private func drawVisit(_ page: String, _ identity: [String: String]) throws {
        var headers = identity
        let (language, version) = (random.element(["en", "de"]), backend.version - random.element([0, 0, 1]))
        (headers["accept-language"], headers["origin"]) = (language, "https://\(language).example")
        switch random.nextIntBelow(20) {
        case 0...3: headers["if-none-match"] = "\"\(version)\""
        case 4, 5: headers["if-match"] = "\"\(version)\""
        case 6: headers["x-error"] = random.element(["400", "403", "431"])
        default: break
        }
        var visit = try send(page, headers)
        if random.chance(25) { visit.leavesAt = tick + random.nextIntBelow(6) }
        if random.chance(25) {
            visit.wire.pause()
            visit.resumesAt = tick + random.nextIntBelow(20)
        }
        visits.append(visit)
    }

    private func send(_ page: String, _ headers: [String: String]) throws -> CacheVisit {
        var visit = CacheVisit(
            id: "\(visits.count)",
            tick: tick,
            page: page,
            headers: headers.merging(["x-forwarded-for": "203.0.113.\(random.nextIntBelow(200))"]) { $1 },
            site: site,
            purgedVersion: purgedVersion,
            followsRollback: rollout == .rolledBack,
            wire: try harness.client(worker: random.nextIntBelow(2))
        )
        visit.send(isHTTP2: random.chance(30))
        harness.settle()
        return visit
    }

    /// Checks that a page that was once stored shields slow or hung backends from its visitors.
    private func sendCrowd(_ identity: [String: String]) throws {
        let page = random.element(["/public", "/vary", "/silent"])
        backend.isFailing = false
        backend.stallNextRequest(ticks: 0)
        try reload(random.element(Array(Self.pools.dropLast())) + ", passive_health: off")
        for error in [nil, random.element([nil, nil, nil, "400", "414", "431"])] {
            var headers = identity
            headers["x-error"] = error
            visits.append(try send(page, headers))
            for _ in 0..<30 { try advance() }
        }
        let (isPurged, first, before) = (random.chance(50), visits.count, backend.requestCount)
        if isPurged { editAndPurge() }
        backend.delay = isPurged ? 55 + random.nextIntBelow(20) : .max
        for step in 0..<100 {
            if step == 0 || step < 55 && random.chance(15) { visits.append(try send(page, identity)) }
            try advance()
        }
        // Only the visitors whose own requests are at a backend may still be waiting.
        let (limit, trouble) = isPurged ? (2, "slow") : (1, "hung")
        if backend.requestCount - before > limit { violations.append("a stampede at a \(trouble) backend") }
        if visits[first...].count(where: { $0.response()?.status != 200 }) > 1 {
            violations.append("visitors left waiting for a \(trouble) backend")
        }
    }

    private func advance() throws {
        for visit in visits {
            if visit.resumesAt == tick { visit.wire.resume() }
            guard visit.leavesAt == tick else { continue }
            switch random.nextIntBelow(3) {
            case 0 where visit.peer != nil: visit.peer?.reset(1)
            case 1: visit.wire.finish()
            default: visit.wire.fail(IOError(errnoCode: ECONNRESET, reason: "recv"))
            }
        }
        harness.settle()
        try backend.serve()
        backgroundTicks += harness.worker.clients.backgroundCount
        harness.advanceTime(.milliseconds(100), step: .milliseconds(100))
        tick += 1
    }

    private func end() {
        harness.advanceTime(.seconds(70), step: .seconds(1))
        if isBusy { violations.append("a request hangs") }
        for visit in visits { visit.wire.close() }
        harness.settle()
        violations += harness.heldResources
        store.sweep(now: 0) { _ in true }
        if store.memory.usedBytes != 0 { violations.append("\(store.memory.usedBytes) bytes in an empty cache") }
        harness.end()
    }
}
