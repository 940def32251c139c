import NIOCore
import NIOPosix
import TestTraits
import Testing

@testable import Cluster

@Suite(.gossip) struct PendingGossipRequestsTests {
    private let loop = MultiThreadedEventLoopGroup.singleton.next()

    @Test func callers_share_a_request_until_it_completes() async throws {
        let results = PendingGossipRequests<String, Int>(timeout: .hours(1), eventLoop: self.loop)
        let (futures, starts) = try await self.loop.submit {
            var starts = 0
            var futures = ["a", "a", "b"].map { results.result(of: $0) { starts += 1 } }
            results.complete("a", with: 7)
            futures.append(results.result(of: "a") { starts += 1 })
            results.cancelAll()
            return (futures, starts)
        }.get()
        #expect(starts == 3)
        #expect(try await EventLoopFuture.whenAllSucceed(futures, on: self.loop).get() == [7, 7, nil, nil])
    }

    @Test func a_request_yields_nil_after_its_timeout() async throws {
        let results = PendingGossipRequests<String, Int>(timeout: .milliseconds(1), eventLoop: self.loop)
        #expect(try await self.loop.flatSubmit { results.result(of: "a") }.get() == nil)
    }
}
