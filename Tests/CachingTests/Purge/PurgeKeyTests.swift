import Caching
import Testing

@Suite struct PurgeKeyTests {
    private func matches(_ key: PurgeKey, _ targets: [String], host: String = "shop.example") -> [String] {
        targets.filter { PurgeKey.matching(host: host, target: $0).contains(key) }
    }

    @Test func aURLMatchesEverySpelling() {
        let same = ["/a/b", "/a/b/", "/a/b?x=/c", "//a/%62", "/a;v=1/b", "/../a/./c/../b", "http://shop.example/a/b"]
        let key = PurgeKey.url(host: "shop.example:443", target: "/a/b?y#z")
        #expect(matches(key, same + ["/a", "/a/B", "/a/b/c", "*", ""], host: "SHOP.example.:80") == same)
        #expect(matches(.url(host: "shop.example", target: "/a/b/"), same) == same)
        #expect(matches(key, same, host: "other.example") == [])
        #expect(matches(.url(host: "[::1]", target: ""), ["/", "/?a", "/a"], host: "[0::1]:80") == ["/", "/?a"])
    }

    @Test func aPrefixMatchesWholeSegments() {
        let below = ["/news", "/news/", "/news?a", "/news/1/2"]
        #expect(matches(.prefix(host: "shop.example", target: "/news/"), below + ["/newsletter", "/"]) == below)
        #expect(matches(.prefix(host: "shop.example", target: ""), below + ["/"]) == below + ["/"])
    }

    @Test func deepPathsHaveFewKeys() {
        let deep = String(repeating: "/a", count: 500)
        #expect(PurgeKey.matching(host: "a", target: deep).count == 15)
        #expect(matches(.prefix(host: "shop.example", target: deep), [deep + "/b", "/a/a"]) == [deep + "/b"])
    }

    @Test func anApplicationsTagIsBoundToItsHost() {
        #expect(PurgeKey.tag("t", host: "A.:1") == .tag("t", host: "a"))
        #expect(Set([PurgeKey.tag("t"), .tag("T"), .tag("t", host: ""), .tag("t", host: "a")]).count == 4)
    }

    @Test func keysAreTheSameInEveryRelease() {
        #expect(PurgeKey.url(host: "h", target: "/a/b").rawValue == 0x58d6_10fa_8113_de58)
        #expect(PurgeKey.tag("t", host: "h").rawValue == 0x2e80_ab4a_6e5e_0c7b)
    }
}
