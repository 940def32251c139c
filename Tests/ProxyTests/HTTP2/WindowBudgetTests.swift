import HTTPWire
import NIOConcurrencyHelpers
import TestTraits
import Testing

@testable import Multiplexing
@testable import Proxy

@Suite(.sockets, DedicatedThreadsTrait.cpuBound) struct WindowBudgetTests {
    @Test("HTTP/2 connections grow their windows from the node's budget")
    func shared() throws {
        let harness = try ProxyHarness()
        defer { harness.end() }
        let configuration = HTTP2Configuration(responseLimits: .responseDefault)
        let connection = HTTP2Connection(configuration, worker: harness.server.workers[0], isSecure: false)
        #expect(
            connection.session.receiveWindowBudget === harness.worker.http2Buffers.windowBudget
                && connection.session.receiveWindowBudget != nil
        )
    }
}
