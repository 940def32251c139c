import HTTPWire
import NIOCore
import Routing

/// Replaces backend error responses with error pages.
enum ErrorInterceptor {
    /// Headers that are part of the status's meaning (RFC 9110 sections 10.2.3, 11.6.1 and 15.5.6).
    private static let preservedHeaders: [StaticString] = ["retry-after", "www-authenticate", "allow"]

    /// Returns the backend header lines to preserve, or nil if the response is not intercepted.
    static func preservedHeaderLines(of exchange: Exchange, _ rules: ResponsePolicy, _ raw: UnsafeRawBufferPointer)
        -> [UInt8]?
    {
        // gRPC clients have no use for error pages.
        guard rules.intercepts(exchange.parser.response.status), exchange.connection.stream?.isGRPC != true else {
            return nil
        }
        if rules.preservesAPIErrors, self.isMachineReadable(exchange.parser.response, raw) { return nil }
        return HeaderLines(raw).filter { line in self.preservedHeaders.contains { line.isNamed($0) } }.flatMap {
            raw[$0.range]
        }
    }

    /// Whether the body is meant for programs rather than people, as JSON is.
    private static func isMachineReadable(_ head: ResponseHead, _ raw: UnsafeRawBufferPointer) -> Bool {
        if case .length(0) = head.framing { return false }
        guard let type = HeaderLines.joinedValues(of: "content-type", in: raw), !type.isEmpty else { return false }
        let name = String(decoding: type.prefix { $0 != UInt8(ascii: ";") }, as: UTF8.self).lowercased()
        return !["text/html", "text/plain", "application/xhtml+xml"].contains { name.hasPrefix($0) }
    }

}

extension Exchange {
    /// Responds with an error page for the just-parsed backend status, and ends the exchange.
    ///
    /// `lines` are the backend headers to preserve. `rest` is the part of the backend's body received so far.
    func replaceResponse(keeping lines: [UInt8], rest: ByteBuffer, pool: LoopPool, now: UInt64) {
        let head = self.parser.response
        self.record.responseStartedAt = now
        if let backend = self.backend { pool.recordOutcome(status: head.status, backend: backend, of: self) }
        // A connection with a partly sent request cannot be reused.
        if self.stateMachine.request == .complete, let attempt = self.attempt.take() {
            attempt.discardResponse(head, rest: rest, now: now)
            self.stateMachine.upstreamDetached()
        }
        self.releaseBackends()
        self.write(LocalResponse(replacing: head.status, lines: lines, for: self))
        self.finish(nil, now: now)
    }
}
