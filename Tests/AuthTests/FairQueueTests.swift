import Testing

@testable import Auth

@Suite("Fair queue")
struct FairQueueTests {
    @Test("a busy client does not delay others")
    func turns() {
        var queue = FairQueue<String, Int>(maxEntriesPerClient: 3)
        #expect((1...4).map { queue.tryEnqueue($0, for: "a") } == [true, true, true, false])
        #expect(queue.tryEnqueue(10, for: "b") && queue.tryEnqueue(20, for: "c") && queue.tryEnqueue(11, for: "b"))
        var done: [Int] = []
        while let work = queue.dequeue() { done.append(work) }
        #expect(done == [1, 10, 20, 2, 11, 3])
        #expect(queue.tryEnqueue(5, for: "a") && queue.dequeue() == 5 && queue.dequeue() == nil)
    }
}
