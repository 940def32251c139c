import TestTraits
import Testing

@testable import EventLoops

@Suite(.sockets) struct DoubleBufferedListTests {
    @Test func elements_appended_during_a_drain_go_to_the_next_batch() {
        var list = DoubleBufferedList<Int>()
        #expect(list.isEmpty && list.takeAll().isEmpty)
        for round in 0..<3 {
            list.append(round)
            list.append(round + 10)
            let taken = list.takeAll()
            #expect(taken == [round, round + 10] && list.isEmpty)
            list.append(round + 20)
            list.recycle(taken)
            #expect(list.takeAll() == [round + 20] && list.isEmpty)
        }
    }
}
