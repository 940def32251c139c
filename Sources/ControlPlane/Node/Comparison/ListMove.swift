/// Two items of a list whose order differs between configurations.
struct ListMove: Comparable {
    /// The item that has moved further.
    var item: Int
    var passed: Int

    static func < (left: Self, right: Self) -> Bool { (left.item, left.passed) < (right.item, right.passed) }

    /// Returns at most one move for each item, given the orders in which configurations have the items.
    static func moves(among orders: Set<[Int]>) -> [ListMove] {
        let sorted: [[Int]] = orders.sorted { $0.lexicographicallyPrecedes($1) }
        var moves: [Int: ListMove] = [:]
        for (index, one) in sorted.enumerated() {
            for other in sorted[(index + 1)...] {
                for move in self.moves(from: one, to: other) where moves[move.item] == nil { moves[move.item] = move }
            }
        }
        return Array(moves.values)
    }

    /// Compares the order of the items that both lists have.
    private static func moves(from one: [Int], to other: [Int]) -> [ListMove] {
        let common: Set<Int> = Set(one).intersection(other)
        var left: ArraySlice<Int> = one.filter(common.contains)[...]
        var right: ArraySlice<Int> = other.filter(common.contains)[...]
        let leftIndices: [Int: Int] = Dictionary(zip(left, left.indices)) { $1 }
        let rightIndices: [Int: Int] = Dictionary(zip(right, right.indices)) { $1 }

        var moves: [ListMove] = []
        var settled: Set<Int> = []
        while let first = left.first, let second = right.first {
            let firstDistance: Int = rightIndices[first, default: 0] - right.startIndex
            let secondDistance: Int = leftIndices[second, default: 0] - left.startIndex
            let (item, passed): (Int, Int) = firstDistance >= secondDistance ? (first, second) : (second, first)
            if item != passed { moves.append(ListMove(item: item, passed: passed)) }

            settled.insert(item)
            left = left.drop(while: settled.contains)
            right = right.drop(while: settled.contains)
        }
        return moves
    }
}
