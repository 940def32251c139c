import Testing

@testable import Proxy

struct ClosePacerTests {
    /// Returns the number of closes in each of 100 equal steps; `added` connections become closable halfway.
    private func closes(of count: Int, added: Int = 0) -> [Int] {
        var (pacer, open) = (ClosePacer(), count)
        return (0..<100).map { step in
            if step == 50 { open += added }
            let quota = pacer.quota(of: open, share: 1 / Double(100 - step))
            open -= quota
            return quota
        }
    }

    @Test(arguments: [1, 7, 60, 100_000]) func every_tenth_of_the_period_gets_a_tenth_of_the_closes(count: Int) {
        let closes = self.closes(of: count)
        #expect(closes.reduce(0, +) == count)
        for start in 0...90 { #expect(abs(closes[start..<start + 10].reduce(0, +) - count / 10) <= 2) }
    }

    @Test func late_connections_are_spread_over_the_rest_of_the_period() {
        let closes = self.closes(of: 0, added: 500)
        #expect(closes.reduce(0, +) == 500)
        #expect(closes[50...].allSatisfy { (9...11).contains($0) })
    }
}
