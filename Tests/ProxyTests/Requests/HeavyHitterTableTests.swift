import Base
import Statistics
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct HeavyHitterTableTests {
    @Test("counts merged across tables and nodes are never too high, and too low only within the error bound")
    func error() throws {
        var random = FastRandomGenerator(seed: 1)
        var (truth, cluster) = ([String: Int](), TopTrafficHistory())
        for _ in 0..<3 {
            var table = HeavyHitterTable()
            var node = TopTrafficHistory()
            for minute: UInt64 in [7, 7, 8] {
                for _ in 0..<20_000 {
                    // One request in ten is for one of five paths; the rest are nearly all distinct.
                    let number = random.next() % 10 == 0 ? random.next() % 5 : 5 + random.next() % 1_000_000
                    truth["/\(number)", default: 0] += 1
                    Array("/\(number)".utf8).withUnsafeBytes {
                        table.increment(keyHash: HashMixer.mix(number), key: $0)
                    }
                }
                var traffic = TopTrafficRankings()
                traffic.paths = table.takeCounts { String(decoding: $0, as: UTF8.self) }
                node.add(traffic, minute: minute)
            }
            cluster.add(
                try #require(
                    BinaryPacker.decode(TopTrafficHistory.self, in: BinaryPacker.encode(node.trimmed(toTop: 100)))
                )
            )
        }
        let top = cluster.trafficByMinute.reduce(into: TopKCounts()) { $0.add($1.paths) }
        #expect(truth.allSatisfy { (0...top.maxUndercount).contains($0.value - top.countsByItem[$0.key, default: 0]) })
        #expect(top.maxUndercount < 180_000 / 500)
        #expect(top.top(5).map(\.key).sorted() == ["/0", "/1", "/2", "/3", "/4"])
    }

    @Test("counts older than five minutes expire")
    func forgetting() {
        var (minutes, traffic) = (TopTrafficHistory(), TopTrafficRankings())
        traffic.clients.countsByItem = ["192.0.2.1": 1]
        minutes.add(traffic, minute: 100)
        minutes.add(TopTrafficRankings(), minute: 104)
        #expect(minutes.trafficByMinute.map(\.clients.countsByItem.count) == [0, 0, 0, 0, 1])
        minutes.add(TopTrafficRankings(), minute: 105)
        #expect(minutes.trafficByMinute.allSatisfy { $0 == TopTrafficRankings() })
    }
}
