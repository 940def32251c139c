import Testing

@testable import EventLoops

@Suite struct DoubleBufferedListTests {
    @Test func what_comes_while_a_list_is_worked_off_is_in_the_next_one() {
        var list = DoubleBufferedList<Int>()
        #expect(list.isEmpty && list.take().isEmpty)
        for round in 0..<3 {
            list.append(round)
            list.append(round + 10)
            let taken = list.take()
            #expect(taken == [round, round + 10] && list.isEmpty)
            list.append(round + 20)
            list.giveBack(taken)
            #expect(list.take() == [round + 20] && list.isEmpty)
        }
    }
}
