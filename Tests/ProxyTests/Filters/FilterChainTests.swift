import HTTPWire
import NIOCore
import Routing
import TestTraits
import Testing

@testable import EventLoops
@testable import Proxy

/// The filter interface, exercised by filters that exist only in this file.
@Suite(.sockets) struct FilterChainTests {
    private static let get = "GET /a HTTP/1.1\r\nHost: a\r\n\r\n"
    private static let ok = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"

    /// Records what happens to its requests, and marks their upstream and response heads.
    private final class TestFilter: HTTPFilter, @unchecked Sendable {
        var result = FilterResult.next
        var requestCount = 0
        var completedStatuses: [Int] = []

        func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
            self.requestCount += 1
            context.state(TestState.self).filter = self
            context.changeResponseHeaders(HeaderEdits(adding: [("X-Early", Array("1".utf8))]))
            return self.result
        }
    }

    private final class TestState: FilterState {
        var filter: TestFilter?

        override func onUpstreamRequest(
            _ head: inout ByteBuffer,
            original request: RequestView,
            _ context: FilterContext
        ) {
            head.moveWriterIndex(to: head.writerIndex - 2)
            head.writeString("X-Upstream: 1\r\n\r\n")
        }

        override func onResponse(_ head: UnsafeRawBufferPointer, body: ResponseBodyStream?, _ context: FilterContext)
            -> [UInt8]?
        {
            Array(head.dropLast(2)) + Array("X-Late: 1\r\n\r\n".utf8)
        }

        override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) {
            self.filter?.completedStatuses.append(completed.status)
        }
    }

    private let first = TestFilter()
    private let second = TestFilter()

    /// Sends a request through both filters.
    private func start() throws -> (ProxyHarness, FakeConnection) {
        let harness = try ProxyHarness()
        var settings = harness.worker.listeners[0].current.settings
        settings.filterChains.preRoutingChain = FilterChain([self.first, self.second])
        harness.worker.listeners[0].apply(harness.worker.snapshot(of: settings))
        let client = try harness.client()
        client.send(Self.get)
        harness.settle()
        return (harness, client)
    }

    @Test func filterEditsHeadersInBothDirections() throws {
        let (harness, client) = try self.start()
        defer { harness.end() }
        let backend = try #require(try harness.accept())
        #expect(backend.takeText().hasSuffix("X-Upstream: 1\r\n\r\n"))
        backend.send(Self.ok)
        harness.settle()
        #expect(client.text.contains("X-Early: 1\r\n") && client.text.hasSuffix("X-Late: 1\r\n\r\nok"))
        #expect(self.second.completedStatuses == [200])
    }

    @Test func rejectionSkipsLaterFiltersAndPassesTheResponseHooks() throws {
        self.first.result = .reject(RequestRejection(.rateLimited, retryAfterSeconds: 7))
        let (harness, client) = try self.start()
        defer { harness.end() }
        #expect(client.text.contains("Retry-After: 7\r\n") && client.text.contains("X-Early: 1\r\n"))
        #expect(client.text.hasSuffix("X-Late: 1\r\n\r\n429 Too Many Requests\n"))
        #expect(self.second.requestCount == 0 && harness.connector.pendingConnects.isEmpty)
        #expect(self.first.completedStatuses == [429])
    }

    @Test func suspendedRequestResumesAtTheNextFilterAfterAReload() throws {
        var suspended: SuspendedRequest?
        self.first.result = .suspend { suspended = $0 }
        let (harness, _) = try self.start()
        defer { harness.end() }
        #expect(self.second.requestCount == 0 && harness.worker.requestBufferUsage.bufferedBytes == Self.get.utf8.count)
        try harness.reload(", algorithm: round_robin")
        suspended?.resume { _, _ in .next }
        harness.settle()
        #expect(
            [self.first.requestCount, self.second.requestCount, harness.worker.requestBufferUsage.bufferedBytes] == [
                1, 1, 0,
            ]
        )
        #expect(try harness.accept()?.takeText().hasPrefix("GET /a ") == true)
    }

    @Test func lateResultDoesNotReachTheRequestThatReusesTheExchange() throws {
        var suspended: [SuspendedRequest] = []
        self.first.result = .suspend { suspended.append($0) }
        let (harness, gone) = try self.start()
        defer { harness.end() }
        gone.close()
        harness.settle()
        #expect(self.first.completedStatuses == [0] && harness.worker.requestBufferUsage.bufferedBytes == 0)
        try harness.client().send(Self.get)
        harness.settle()
        try #require(suspended.count == 2)
        suspended[0].resume { _, _ in .next }
        #expect(self.second.requestCount == 0 && suspended[1].isSuspended)
    }

    @Test func suspendedRequestTimesOutIfItsFilterRequestsIt() throws {
        self.first.result = .suspend { $0.startIdleTimeout() }
        let (harness, client) = try self.start()
        defer { harness.end() }
        harness.advanceTime(.seconds(3_600), step: .seconds(1))
        #expect(client.text.hasPrefix("HTTP/1.1 504 "))
    }
}
