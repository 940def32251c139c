import Base
import Statistics
import Testing

@testable import Proxy

@Suite struct HeavyHitterTableTests {
    @Test("counts merged across tables and nodes are never too high, and too low only within the error bound")
    func error() throws {
        var random = FastGenerator(seed: 1)
        var (truth, cluster) = ([String: Int](), TopTrafficHistory())
        for _ in 0..<3 {
            var table = HeavyHitterTable()
            var node = TopTrafficHistory()
            for minute: UInt64 in [7, 7, 8] {
                for _ in 0..<20_000 {
                    // One request in ten is for one of five paths; the rest are nearly all distinct.
                    let number = random.next() % 10 == 0 ? random.next() % 5 : 5 + random.next() % 1_000_000
                    truth["/\(number)", default: 0] += 1
                    Array("/\(number)".utf8).withUnsafeBytes { table.count(HashMixer.mix(number), text: $0) }
                }
                var traffic = TopTraffic()
                traffic.paths = table.takeCounts { String(decoding: $0, as: UTF8.self) }
                node.add(traffic, minute: minute)
            }
            cluster.add(try #require(Packer.value(TopTrafficHistory.self, in: Packer.bytes(node.trimmed(100)))))
        }
        let top = cluster.minutes.reduce(into: TopCounts()) { $0.add($1.paths) }
        #expect(truth.allSatisfy { (0...top.error).contains($0.value - top.counts[$0.key, default: 0]) })
        #expect(top.error < 180_000 / 500)
        #expect(top.top(5).map(\.key).sorted() == ["/0", "/1", "/2", "/3", "/4"])
    }

    @Test("counts older than five minutes expire")
    func forgetting() {
        var (minutes, traffic) = (TopTrafficHistory(), TopTraffic())
        traffic.clients.counts = ["192.0.2.1": 1]
        minutes.add(traffic, minute: 100)
        minutes.add(TopTraffic(), minute: 104)
        #expect(minutes.minutes.map(\.clients.counts.count) == [0, 0, 0, 0, 1])
        minutes.add(TopTraffic(), minute: 105)
        #expect(minutes.minutes.allSatisfy { $0 == TopTraffic() })
    }
}
