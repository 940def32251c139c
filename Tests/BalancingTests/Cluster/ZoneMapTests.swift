import Testing

@testable import Balancing

@Suite struct ZoneMapTests {
    private func ranks(_ milliseconds: [Int?], local: String = "0", isByDistance: Bool = true) -> [Int?] {
        var map = ZoneMap()
        let names = milliseconds.indices.map(String.init)
        map.rank(Set(names), local: local, isByDistance: isByDistance)
        for case (let name, let time?) in zip(names, milliseconds) { _ = map.record(roundTrip: time * 1_000, to: name) }
        map.rank(Set(names), local: local, isByDistance: isByDistance)
        return names.map { map.zones[$0]?.rank }
    }

    @Test func zones_are_ranked_by_distance_after_the_local_one() {
        #expect(ranks([40, 150, 30, 34, nil]) == [0, 2, 1, 1, 1])
        #expect(ranks([150, 1, 2], local: "elsewhere") == [1, 0, 0])
        #expect(ranks([0, 150, 30], isByDistance: false) == [0, 1, 1])
        #expect(ranks([150, 30], local: "elsewhere", isByDistance: false) == [0, 0])
        #expect(ranks((0..<10).map { 10 << $0 }).last == TierID.maxZoneRanks - 1)
    }

    @Test func only_a_lasting_change_moves_a_zone() {
        var map = ZoneMap()
        map.rank(["a", "b"], local: "a", isByDistance: true)
        let changes = [30, 33, 1_000, 28, 90, 31].map { map.record(roundTrip: $0 * 1_000, to: "b") }
        #expect(changes == [true, false, false, false, false, false])
        for _ in 0..<8 { _ = map.record(roundTrip: 90_000, to: "b") }
        #expect(map.zones["b"]?.distance == 90_000)
    }
}
