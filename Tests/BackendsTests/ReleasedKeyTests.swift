import Base
import Gossip
import HTTPWire
import TestSupport
import TestTraits
import Testing

@testable import ApusConfiguration
@testable import Backends
@testable import ClientLimits
@testable import ConfigurationReader
@testable import Routing

/// Keys and cookies that must stay compatible between releases.
@Suite("Key compatibility across releases", .sockets)
struct ReleasedKeyTests {
    @Test("the gossip keys of pools, backends and buckets are unchanged")
    func packets() throws {
        let release = Release.previous
        var lines = [
            "pool web: \(GossipKeyHasher.poolKey("web").rawValue)",
            "backend web/[::1]:80: \(GossipKeyHasher.backendKey("[::1]:80", inPool: "web").rawValue)",
        ]
        let keys: [(name: String, key: Pool.HashKey?)] = [
            ("all", nil), ("client", .clientIP), ("path", .path), ("field", .header("x-user")),
            ("cookie", .cookie("id")),
        ]
        for (name, key) in keys {
            let table = TokenBucketTable(setCount: 1)
            let limit = RateLimit(requestsPerPeriod: 10, period: .seconds(1), burst: 10, bucketKey: key)
            let limiter = LimiterFactory(listenerName: "web", tokenBuckets: table).makeLimiters([limit], route: "2")
                .first
            let client = EffectiveClientInfo(address: IPAddress("192.0.2.1"), isSecure: false)
            _ = Sample.withRequest(line: "GET /a HTTP/1.1", headers: ["X-User: u", "Cookie: id=1"]) {
                limiter?.takeTokenOrDelay(for: RequestView($0, $1, client: client), now: 1)
            }
            lines += table.takeUnreportedUsage(atMost: 8, now: 1).map { "bucket of \(name): \($0.key)" }
        }
        #expect(try release.missing(in: "packets/keys.txt", from: lines) == [])
        #expect(lines.count == 7)
    }

    @Test("a recorded cookie routes to its backend until it expires", arguments: Release.allCases)
    func cookies(release: Release) throws {
        let ring = try ClusterKeyFile.parse(Array(release.text(of: "kept/sticky.key").utf8), fileName: "")
        let yaml = try release.text(of: "kept/apus.yaml").replacing("$folder", with: "/a")
            .replacing("$long", with: "long")
            .replacing("$backends", with: "[{name: one, address: \"a:1\"}, {name: two, address: \"b:1\"}]")
        let pools = try Configuration.load(yaml: yaml, file: "") { _ in nil }.pools
        let pool = try #require(pools.first { $0.name == "cart" })
        let table = StickyCookieTable(
            try #require(pool.stickySessions),
            pool: "cart",
            backendIndexByTag: pool.backends,
            keyRing: ring
        )
        for line in try release.lines(of: "kept/cookies.txt") where line.hasPrefix("cart ") {
            let words = line.split(separator: " ")
            let issued = try #require(UInt32(words[2]))
            let life: UInt32 = 8_760 * 3_600
            func read(at now: UInt32) -> StickySession? {
                Sample.withRequest(headers: ["Cookie: \(words[3].dropLast())"]) { table.readSession($0, $1, now: now) }
            }
            for now in [issued, issued + life] { #expect(read(at: now)?.backendIndex == (words[1] == "one" ? 0 : 1)) }
            // The clock may have advanced before the cookie was issued.
            #expect(read(at: issued + life + 2)?.backendIndex == nil)
        }
    }
}
