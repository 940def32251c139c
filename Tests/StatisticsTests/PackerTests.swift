import Base
import Testing

@testable import Statistics

@Suite("Binary packing")
struct PackerTests {
    /// The same record without the last of its values.
    private struct Short: BinaryPackable {
        var name = ""

        mutating func pack(_ packer: inout BinaryPacker) { packer.packString(&name) }
    }

    private struct Long: BinaryPackable, Equatable {
        var name = ""
        var size = 7
        var note: String? = "default"

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&name)
            packer.packInteger(&size)
            packer.packString(&note)
        }
    }

    /// An override in wire format.
    private struct Sent: BinaryPackable {
        var origin = ""
        var seconds: UInt64 = 0

        init() {}

        init(origin: String, seconds: UInt64) { (self.origin, self.seconds) = (origin, seconds) }

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packString(&origin)
            packer.packInteger(&seconds)
        }
    }

    private struct Several<Element: BinaryPackable>: BinaryPackable {
        var all: [Element] = []
        var end = ""

        mutating func pack(_ packer: inout BinaryPacker) {
            packer.packList(&all)
            packer.packString(&end)
        }
    }

    @Test("values round-trip")
    func roundTrip() throws {
        let values = Several(
            all: [Long(name: "ä<b>", size: .max, note: nil), Long(name: "", size: 0, note: "x")],
            end: "z"
        )
        let read = try #require(BinaryPacker.decode(Several<Long>.self, in: BinaryPacker.encode(values)))
        #expect(read.all == values.all && read.end == "z")
    }

    @Test("an optional is encoded as a list of at most one element", arguments: [[], ["a"]])
    func optional(names: [String]) {
        var list = names.map { Short(name: $0) }
        var value = list.first
        var (asList, asOptional) = (BinaryPacker([], isDecoding: false), BinaryPacker([], isDecoding: false))
        asList.packList(&list)
        asOptional.packOptional(&value)
        #expect(asOptional.bytes == asList.bytes)
    }

    @Test("a later release reads what an earlier one wrote, and the other way round")
    func releases() throws {
        let old = BinaryPacker.encode(Several(all: [Short(name: "a"), Short(name: "b")], end: "z"))
        let new = try #require(BinaryPacker.decode(Several<Long>.self, in: old))
        #expect(new.all == [Long(name: "a"), Long(name: "b")] && new.end == "z")
        let later = BinaryPacker.encode(Several(all: [Long(name: "a", size: 300), Long(name: "b")], end: "z"))
        let earlier = try #require(BinaryPacker.decode(Several<Short>.self, in: later))
        #expect(earlier.all.map(\.name) == ["a", "b"] && earlier.end == "z")
    }

    @Test("arbitrary bytes decode or fail without a crash")
    func nonsense() {
        let good = BinaryPacker.encode(Sample.report(backends: 3))
        var random = SystemRandomNumberGenerator()
        for length in good.indices { _ = BinaryPacker.decode(NodeReport.self, in: Array(good.prefix(length))) }
        for _ in 0..<20_000 {
            var bytes = good
            for _ in 0..<Int.random(in: 1...4, using: &random) {
                bytes[Int.random(in: bytes.indices, using: &random)] = UInt8.random(in: 0...255, using: &random)
            }
            _ = BinaryPacker.decode(NodeReport.self, in: bytes)
        }
        #expect(BinaryPacker.decode(Several<Long>.self, in: [0xFF, 0xFF, 0xFF, 0x7F]) == nil)
        #expect(BinaryPacker.decode(Short.self, in: [5, 65]) == nil)
    }

    @Test("a huge expiry round-trips without a crash")
    func hugeTime() throws {
        let bytes = BinaryPacker.encode(Sent(origin: "lb-1", seconds: .max))
        let read = try #require(BinaryPacker.decode(BackendReport.ActiveOverride<Int>.self, in: bytes))
        #expect(BinaryPacker.encode(read) == bytes)
        var backend = BackendReport()
        backend.downStatus = .init(reason: "x", elapsedSeconds: .infinity)
        #expect(backend.downSeconds == .max)
    }

    @Test("cache statistics add up over the members that report them")
    func cache() throws {
        var (total, member) = (Sample.report(backends: 1), Sample.report(backends: 1))
        var (cache, counts) = (CacheReport(), CacheRequestCounts())
        (cache.bytes, cache.capacity, cache.entries, cache.evictions) = (1, 2, 3, 4)
        for (index, result) in CacheResult.allCases.enumerated() { counts.record(result, count: index + 1) }
        (member.cache, member.pools[0].cacheRequests) = (cache, counts)
        let read = try #require(BinaryPacker.decode(NodeReport.self, in: BinaryPacker.encode(member)))
        for report in [read, Sample.report(backends: 1), read] { total.add(report, fromMember: "b") }
        (cache.bytes, cache.capacity, cache.entries, cache.evictions) = (2, 4, 6, 8)
        #expect(total.cache == cache)
        let expected = ["hit": 2, "stale": 4, "collapsed": 6, "revalidated": 8, "miss": 10, "bypass": 12]
        #expect(total.pools[0].cacheRequests?.byResult == expected)
    }

    @Test("a thousand backends take less than 80 KB")
    func size() throws {
        let bytes = BinaryPacker.encode(Sample.report(backends: 1_000))
        #expect(bytes.count < 80_000)
        let read = try #require(BinaryPacker.decode(NodeReport.self, in: bytes))
        #expect(read.pools.first?.backends.count == 1_000)
        #expect(read.pools.first?.backends.last?.traffic == Sample.traffic(999))
    }
}

/// Sample reports.
enum Sample {
    static func traffic(_ number: Int) -> TrafficStats {
        TrafficStats(
            requests: UInt64(number * 60),
            failures: UInt64(number % 7),
            inFlight: number % 5,
            durationBucketCounts: [0, 0, UInt64(number * 50), UInt64(number * 10)]
        )
    }

    static func report(backends: Int) -> NodeReport {
        var pool = PoolReport()
        pool.name = "web"
        pool.algorithm = "round_robin"
        pool.traffic = traffic(100)
        pool.backends = (0..<backends).map { number in
            var backend = BackendReport()
            backend.name = "10.0.\(number / 250).\(number % 250):8000"
            backend.address = backend.name
            backend.state = .up
            backend.weight = 1
            backend.configuredWeight = 1
            backend.traffic = traffic(number)
            return backend
        }
        var report = NodeReport()
        report.traffic = traffic(100)
        report.pools = [pool]
        var message = LoggedMessage()
        message.text = "backend is down"
        report.recentLogMessages = [message]
        return report
    }
}
