import Balancing
import Base
import NIOEmbedded
import TestSupport
import TestTraits
import Testing

@testable import Proxy

@Suite(.sockets) struct PoolWaitQueueTests {
    private let worker = Sample.worker()
    private let list = PoolWaitQueue()

    private func handlers(_ count: Int) throws -> [QueuedRequest] {
        let listener = try Sample.listener()
        let connection = ClientConnection(worker: self.worker, listener: listener)
        return (0..<count).map { _ in QueuedRequest.findOrCreate(for: Exchange(for: connection)) }
    }

    /// Follows the links from the front.
    private var waiting: [QueuedRequest] {
        Array(
            sequence(first: self.list.first) { $0.flatMap(self.list.next) }.prefix { $0 != nil }.compactMap {
                $0 as? QueuedRequest
            }
        )
    }

    @Test func the_oldest_comes_first() throws {
        let handlers = try self.handlers(5)
        for handler in handlers { self.list.insert(handler) }
        for handler in handlers {
            #expect(self.list.first === handler && handler.isQueued)
            #expect(self.list.remove(handler))
            #expect(!handler.isQueued && handler.nextWaiter == nil && handler.previousWaiter == nil)
        }
        #expect(self.list.first == nil)
    }

    @Test func order_follows_arrival_time_rather_than_insertion() throws {
        let handlers = try self.handlers(5)
        for (handler, started) in zip(handlers, [30, 10, 20, 10, 40] as [UInt64]) {
            handler.exchange.stats.startedAt = started
            self.list.insert(handler)
        }
        let order = [1, 3, 2, 0, 4].map { ObjectIdentifier(handlers[$0]) }
        #expect(
            self.waiting.map { ObjectIdentifier($0) } == order
                && self.list.firstRank == self.list.rank(.normal, arrivedAt: 10)
        )
        for handler in handlers { _ = self.list.remove(handler) }
        #expect(self.list.firstRank == .max)
    }

    @Test func removing_a_non_member_does_nothing() throws {
        let handlers = try self.handlers(2)
        #expect(!self.list.remove(handlers[0]))
        self.list.insert(handlers[0])
        #expect(!self.list.remove(handlers[1]))
        #expect(self.list.remove(handlers[0]))
        #expect(!self.list.remove(handlers[0]))
    }

    @Test(arguments: 0..<40)
    func queue_matches_an_array_model(seed: Int) throws {
        var random = FastRandomGenerator(seed: UInt64(seed))
        let handlers = try self.handlers(12)
        var model: [QueuedRequest] = []
        for _ in 0..<500 {
            let handler = random.element(handlers)
            if handler.isQueued {
                #expect(self.list.remove(handler))
                model.removeAll { $0 === handler }
            } else {
                handler.exchange.stats.startedAt = UInt64(random.nextIntBelow(10))
                handler.exchange.pickContext.priority = random.element(QueuePriority.allCases)
                self.list.insert(handler)
                let index = model.firstIndex {
                    ($0.priority.rawValue, $0.arrivalTime) > (handler.priority.rawValue, handler.arrivalTime)
                }
                model.insert(handler, at: index ?? model.count)
            }
            #expect(self.waiting.map { ObjectIdentifier($0) } == model.map { ObjectIdentifier($0) })
        }
        for handler in handlers { _ = self.list.remove(handler) }
    }

    @Test func removed_waiter_is_not_retained() throws {
        weak var left: QueuedRequest?
        do {
            let handlers = try self.handlers(3)
            for handler in handlers { self.list.insert(handler) }
            left = handlers[1]
            for handler in handlers {
                _ = self.list.remove(handler)
                // An exchange drops its waiter when it ends.
                handler.exchange.extras = nil
            }
        }
        #expect(left == nil)
    }
}
