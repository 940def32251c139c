import Balancing
import Base
import NIOCore
import TestTraits
import Testing

@testable import EventLoops

@Suite(.sockets) struct ScheduledTaskQueueTests {
    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func tasks_run_in_deadline_order_despite_cancellations(seed: UInt64) {
        var random = FastRandomGenerator(seed: seed)
        var queue = ScheduledTaskQueue()
        var waiting: [(deadline: UInt64, number: UInt64)] = []
        var (now, number) = (UInt64(0), UInt64(0))
        var done: [UInt64] = []
        for _ in 0..<2_000 {
            switch random.nextIntBelow(10) {
            case 0..<5:
                number += 1
                let (own, deadline) = (number, now + UInt64(random.nextIntBelow(50)))
                waiting.append((deadline, own))
                queue.add(own, at: .uptimeNanoseconds(deadline)) { done.append(own) }
            case 5..<8 where !waiting.isEmpty:
                queue.remove(waiting.remove(at: random.nextIntBelow(waiting.count)).number)
            default:
                now += UInt64(random.nextIntBelow(10))
                done = []
                while let task = queue.takeDue(now: .uptimeNanoseconds(now)) { task() }
                let due = waiting.filter { $0.deadline <= now }.sorted { $0 < $1 }
                waiting.removeAll { $0.deadline <= now }
                #expect(done == due.map(\.number))
            }
            #expect(queue.isEmpty == waiting.isEmpty)
            // A cancelled task may cause an early wake-up, but never a late one.
            let next = waiting.map { NIODeadline.uptimeNanoseconds($0.deadline) }.min()
            #expect(next == nil ? queue.nextDeadline == nil : queue.nextDeadline.map { $0 <= next ?? $0 } == true)
        }
    }
}
