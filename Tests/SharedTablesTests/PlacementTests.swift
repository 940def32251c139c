import Base
import Testing

@testable import SharedTables

@Suite struct PlacementTests {
    private func placement(on backend: UInt32, _ life: Range<UInt64>, isMove: Bool = false) -> SharedTableRecord {
        var entry = SharedTableEntry(writtenAt: life.lowerBound, validUntil: 0, retainedUntil: life.upperBound)
        (entry.inlineValue, entry.isMove) = (backend, isMove)
        return SharedTableRecord(SharedTableKey(), entry)
    }

    private func table() -> SharedTable { SharedTable(quota: SharedTableQuota(capacity: 1), seed: 1) }

    /// Merges two records in both orders.
    private func winners(_ one: SharedTableRecord, _ other: SharedTableRecord, now: UInt64) -> Set<UInt32?> {
        Set(
            [(one, other), (other, one)].map { stored, received in
                let table = table()
                table.merge([stored], now: 0)
                table.merge([received], now: now)
                return table[stored.key]?.inlineValue
            }
        )
    }

    @Test(arguments: [true, false])
    func a_placement_yields_only_to_a_later_move_until_it_expires(isMove: Bool) {
        let old = placement(on: 1, 10..<50, isMove: isMove)
        #expect(winners(old, placement(on: 2, 20..<60), now: 30) == [1])
        #expect(winners(old, placement(on: 2, 20..<40, isMove: true), now: 30) == [2])
        #expect(winners(old, placement(on: 2, 20..<40, isMove: true), now: 40) == [1])
        #expect(winners(old, placement(on: 2, 20..<60), now: 50) == [2])
        #expect(winners(old, placement(on: 2, 50..<90), now: 45) == [2])
    }

    @Test func members_with_different_clocks_converge() {
        var random = FastRandomGenerator(seed: 1)
        func draw() -> UInt64 { .random(in: 1...6, using: &random) }
        for _ in 0..<300 {
            let members = (0..<4).map { _ in (table: table(), now: draw() * 2) }
            for member in members {
                let start = draw()
                member.table.merge([placement(on: UInt32(draw()), start..<start + draw(), isMove: draw() < 3)], now: 0)
            }
            for step in 0..<16 {
                let next = members[(step + 1) % 4]
                members[step % 4].table.forEachBatch { next.table.merge($0, now: next.now) }
            }
            #expect(members.allSatisfy { $0.table[SharedTableKey()] == members[0].table[SharedTableKey()] })
        }
    }
}
