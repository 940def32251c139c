import HTTPWire
import NIOCore
import Routing

/// Replaces backend error responses with error pages.
enum BackendErrorInterceptor {
    /// The backend headers that are kept when an error page replaces the response, because the status code depends on
    /// them (RFC 9110 sections 10.2.3, 11.6.1 and 15.5.6).
    private static let preservedHeaders: [StaticString] = ["retry-after", "www-authenticate", "allow"]

    /// Returns the backend header lines to keep when an error page replaces the response, or nil if it is not replaced.
    static func preservedHeaderLines(
        of exchange: Exchange,
        _ policy: CompiledResponseSettings,
        _ rawHead: UnsafeRawBufferPointer
    )
        -> [UInt8]?
    {
        // gRPC clients have no use for error pages.
        guard policy.intercepts(status: exchange.parser.response.status), exchange.connection.stream?.isGRPC != true
        else {
            return nil
        }
        if policy.forwardsMachineReadableErrors, self.isMachineReadable(exchange.parser.response, rawHead) {
            return nil
        }
        return HeaderLines(rawHead).filter { line in self.preservedHeaders.contains { line.isNamed($0) } }.flatMap {
            rawHead[$0.range]
        }
    }

    /// Whether the body is meant for programs rather than people, as JSON is.
    private static func isMachineReadable(_ head: ResponseHead, _ rawHead: UnsafeRawBufferPointer) -> Bool {
        if case .length(0) = head.framing { return false }
        guard let type = HeaderLines.joinedValues(of: "content-type", in: rawHead), !type.isEmpty else { return false }
        let name = String(decoding: type.prefix { $0 != UInt8(ascii: ";") }, as: UTF8.self).lowercased()
        return !["text/html", "text/plain", "application/xhtml+xml"].contains { name.hasPrefix($0) }
    }

}

extension Exchange {
    /// Counts the just-parsed response for its backend, and ends the attempt without forwarding it.
    ///
    /// `receivedBody` is the part of its body received so far. Unless `drains` is set, the connection is closed.
    func discardResponse(receivedBody: ByteBuffer, drains: Bool = true, pool: PerLoopPoolState, now: UInt64) {
        let head = self.parser.response
        self.stats.responseStartedAt = now
        if let backend = self.backend { pool.recordOutcome(status: head.status, backend: backend, of: self, now: now) }
        // A connection with a partly sent request cannot be reused.
        if drains, self.stateMachine.request == .complete, let attempt = self.attempt.take() {
            attempt.discardResponse(head, rest: receivedBody, now: now)
            self.stateMachine.upstreamDetached()
        }
        self.releaseBackends()
    }

    /// Ends the exchange with an error page for a backend's status, keeping the headers in `headerLines`.
    func respondWithErrorPage(for status: Int, keeping headerLines: [UInt8], now: UInt64) {
        self.writeToClient(LocalResponse(replacing: status, headerLines: headerLines, for: self))
        self.finish(nil, now: now)
    }
}
