import Base
import Testing

@testable import Statistics

@Suite("Sticky session counts")
struct SessionCountTests {
    /// Counts sessions whose keys these numbers stand for.
    private func count(_ numbers: Range<UInt64>) -> SessionCount {
        var count = SessionCount()
        for number in numbers { count.insert(HashMixer.mix(number)) }
        return count
    }

    @Test("a few are counted exactly, and many within some per cent", arguments: [0, 1, 3, 100, 1_000, 8_000])
    func numbers(number: Int) {
        let counted = count(0..<UInt64(number)).estimate
        #expect(abs(counted - number) <= number / 12)
    }

    @Test("a session seen by two members counts once")
    func union() {
        let both = count(0..<300).merged(with: count(100..<400))
        #expect(both == count(0..<400))
        #expect(SessionCount().merged(with: both) == both && both.merged(with: SessionCount()) == both)
    }

    @Test("the bitmap round-trips, and a reported count needs none")
    func exchange() {
        let some = count(0..<50)
        #expect(Packer.value(SessionCount.self, in: Packer.bytes(some)) == some)
        #expect(SessionCount(reported: 7).estimate == 7)
    }

    @Test("sessions are forgotten after two minutes without a request")
    func recent() {
        var recent = RecentSessions()
        #expect(recent.count(now: 600) == nil)
        recent.insert(1, now: 600)
        recent.insert(2, now: 660)
        #expect(recent.count(now: 660)?.estimate == 2)
        #expect(recent.count(now: 719)?.estimate == 2)
        #expect(recent.count(now: 720)?.estimate == 1)
        #expect(recent.count(now: 780) == nil)
    }
}
