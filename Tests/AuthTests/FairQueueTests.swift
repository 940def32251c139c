import Testing

@testable import Auth

@Suite("Fair queue")
struct FairQueueTests {
    @Test("a busy client does not delay others")
    func turns() {
        var queue = FairQueue<String, Int>(limit: 3)
        #expect((1...4).map { queue.add($0, of: "a") } == [true, true, true, false])
        #expect(queue.add(10, of: "b") && queue.add(20, of: "c") && queue.add(11, of: "b"))
        var done: [Int] = []
        while let work = queue.next() { done.append(work) }
        #expect(done == [1, 10, 20, 2, 11, 3])
        #expect(queue.add(5, of: "a") && queue.next() == 5 && queue.next() == nil)
    }
}
