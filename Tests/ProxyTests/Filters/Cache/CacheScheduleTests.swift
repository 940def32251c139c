import Base
import Caching
import Glibc
import NIOCore
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import EventLoops
@testable import Proxy

/// Runs one drawn schedule of visitors, outages, purges, reloads and memory shortages with and without the cache.
///
/// Invariants: a response is whole, belongs to its user, language and configuration, and is no older than the last
/// purge. It has the headers that it would have without the cache. Only an outage fails a request.
@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct CacheScheduleTests {
    @Test func schedules() throws {
        var (statuses, saved, backgroundTicks) = (Set<String>(), 0, 0)
        let count = getenv("APUS_SIMULATION_SEEDS").flatMap { Int(String(cString: $0)) } ?? 40
        for seed in 0..<count {
            let (cached, plain) = (try Run(seed: seed, isCached: true), try Run(seed: seed, isCached: false))
            for (visit, control) in zip(cached.visits, plain.visits) where visit.leavesAt == nil {
                let context: Comment = "seed \(seed), \(visit.page) at tick \(visit.tick)"
                guard let response = visit.response() else {
                    #expect(cached.hasOutages, context)
                    continue
                }
                let user = MarkingBackend.personalPages.contains(visit.page) ? visit.user : ""
                let marks = [visit.page, user, visit.page == "/vary" ? visit.language : "", visit.site]
                let isRight = (visit.version...cached.backend.version).contains {
                    response.body == MarkingBackend.body(marks, version: $0)
                }
                #expect(isRight, "\(context): \(response.body.prefix(40))")
                statuses.insert(response.headers["cache-status"] ?? "")
                if let expected = control.response() { #expect(response.comparable == expected.comparable, context) }
            }
            #expect(cached.leaks == [], "seed \(seed)")
            saved += plain.backend.requestCount - cached.backend.requestCount
            backgroundTicks += cached.backgroundTicks
        }
        for word in ["hit", "stale", "collapsed", "304", "credentials"] {
            #expect(statuses.contains { $0.hasSuffix(word) }, "\(word)")
        }
        #expect(saved > 100 && backgroundTicks > 20)
    }

    private struct Response {
        let headers: [String: String]
        let body: String

        var comparable: [String: String] {
            headers.filter {
                !["age", "cache-status", "date", "etag", "content-length", "transfer-encoding"].contains($0.key)
            }
        }
    }

    private struct Visit {
        let tick: Int
        let page: String
        let user: String
        let language: String
        /// The route's header and the backend's version when the request was sent.
        let site: String
        let version: Int
        let wire: FakeConnection
        var peer: SimulatedHTTP2Peer?
        var leavesAt: Int?
        var resumesAt: Int?

        /// Returns the response if it is a 200 that its framing shows to be complete.
        func response() -> Response? {
            guard let peer else {
                let (start, headers, body) = MarkingBackend.parse(wire.text)
                guard start.hasPrefix("HTTP/1.1 200") else { return nil }
                if let length = headers["content-length"] {
                    return Int(length) == body.utf8.count ? Response(headers: headers, body: body) : nil
                }
                let lines = body.utf8.split(separator: 0x0A).map { $0.dropLast() }
                let payload = stride(from: 1, to: lines.count, by: 2).map { String(Substring(lines[$0])) }.joined()
                return body.hasSuffix("\r\n0\r\n\r\n") ? Response(headers: headers, body: payload) : nil
            }
            peer.read()
            guard let stream = peer.streams[1], stream.isRemoteClosed, !stream.wasReset,
                stream.sections[0].first(name: ":status") == "200"
            else { return nil }
            let headers = Dictionary(stream.sections[0].map { ($0.name, $0.value) }) { "\($0), \($1)" }
            return Response(headers: headers, body: String(decoding: stream.body, as: UTF8.self))
        }
    }

    private final class Run {
        private static let pools = [
            "", ", response_buffering: true", ", abort_on_close: true", ", max_connections: 2, queue: {timeout: 60s}",
            ", retries: {on: [503, reset], per_try_timeout: 300ms, hedge: true}", ", keepalive: 0",
        ]

        let harness: ProxyHarness
        let backend: MarkingBackend
        let hasOutages: Bool
        private(set) var visits: [Visit] = []
        private(set) var leaks: [String] = []
        private(set) var backgroundTicks = 0
        private var random: FastRandomGenerator
        private var site = "one"

        init(seed: Int, isCached: Bool) throws {
            random = FastRandomGenerator(seed: UInt64(seed))
            harness = try ProxyHarness(Self.configuration(site, random.element(Self.pools), isCached), workers: 2)
            (backend, hasOutages) = (MarkingBackend(harness, seed: UInt64(seed)), random.chance(50))
            let memory = SimulatedMemory(harness, mebibytes: 64, percent: 10)
            let pages = (0..<2).map { _ in random.element(MarkingBackend.pages.keys.sorted()) }
            for tick in 0..<160 {
                switch tick < 60 ? random.nextIntBelow(60) : -1 {
                case 0:
                    site = random.element([site, "one", "two"])
                    try harness.reload(Self.configuration(site, random.element(Self.pools), isCached))
                case 1, 2:
                    backend.version += 1
                    harness.server.purgeCache([random.chance(50) ? .all : .tag("pages")])
                case 3: memory.use(percent: random.element([10, 10, 82]))
                case 4...7: backend.isFailing = hasOutages && random.chance(50)
                case 30...: for _ in 0...random.nextIntBelow(2) { try visit(random.element(pages), at: tick) }
                default: break
                }
                try advance(to: tick)
            }
            end()
        }

        private static func configuration(_ site: String, _ pool: String, _ isCached: Bool) throws -> Configuration {
            let yaml = """
                listeners:
                  web:
                    address: "127.0.0.1:0"
                    cache: \(isCached ? "{ttl: 500ms, stale_if_error: 1h}" : "off")
                    cors: {origins: ["https://en.example"]}
                    routes:
                      - pool: main
                        request_headers: {set: {x-site: \(site)}}
                        response_headers: {add: {x-visitor: "${cookie:id|none}"}}
                pools: {main: {backends: ["192.0.2.9:1", "192.0.2.9:2"]\(pool)}}
                """
            return try Configuration.load(yaml: yaml, file: "test.yaml") { _ in nil }
        }

        private func visit(_ page: String, at tick: Int) throws {
            let (user, language) = (random.element(["", "", "", "id=ann", "id=bob"]), random.element(["en", "de"]))
            let wire = try harness.client(worker: random.nextIntBelow(2))
            var visit = Visit(
                tick: tick,
                page: page,
                user: user,
                language: language,
                site: site,
                version: backend.version,
                wire: wire
            )
            let headers = [("accept-language", language), ("origin", "https://\(language).example"), ("cookie", user)]
                .filter { !$1.isEmpty }
            if random.chance(30) {
                visit.peer = SimulatedHTTP2Peer(wire, isServer: false)
                let start = [(":method", "GET"), (":scheme", "http"), (":path", page), (":authority", "a")]
                _ = visit.peer?.request(TestHeaderList(start + headers), body: nil)
            } else {
                wire.send("GET \(page) HTTP/1.1\r\nHost: a\r\n\(headers.map { "\($0): \($1)\r\n" }.joined())\r\n")
            }
            harness.settle()
            if random.chance(25) { visit.leavesAt = tick + random.nextIntBelow(6) }
            if random.chance(25) {
                wire.pause()
                visit.resumesAt = tick + random.nextIntBelow(20)
            }
            visits.append(visit)
        }

        private func advance(to tick: Int) throws {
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
        }

        private func end() {
            harness.advanceTime(.seconds(70), step: .seconds(1))
            if harness.server.workers.contains(where: { $0.inFlightCount > 0 }) { leaks.append("a request hangs") }
            for visit in visits { visit.wire.close() }
            harness.settle()
            leaks += harness.heldResources
            let store = harness.server.listenerResources.cache.store
            store.sweep(now: 0) { _ in true }
            if store.memory.usedBytes != 0 { leaks.append("\(store.memory.usedBytes) bytes in an empty cache") }
            harness.end()
        }
    }
}
