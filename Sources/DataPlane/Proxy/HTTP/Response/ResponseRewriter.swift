import Base
import HTTPWire
import NIOCore
import Routing

/// Applies `response_rules` to the heads of backend and local responses.
enum ResponseRewriter {
    /// Returns the just-parsed head with the rules applied, or nil if none matches.
    ///
    /// If a head is returned, the parser's state describes that head.
    static func rewrittenHead(
        of exchange: Exchange,
        _ policy: CompiledResponseSettings?,
        _ rawHead: UnsafeRawBufferPointer
    )
        -> [UInt8]?
    {
        // Skip `response_rules` for gRPC, which does not use HTTP status codes for its results.
        guard let changes = policy?.responseRules, exchange.connection.stream?.isGRPC != true else { return nil }
        let (parser, budget) = (exchange.parser, exchange.worker.routeMatchBudget)
        budget.reset()
        let status = parser.response.status
        let head = changes.rewriteHead(rawHead, status: status, now: Int(WallClock.unixSeconds), budget)
        guard let head else { return nil }
        let limits = HeadLimits(headerSize: head.count + 1, headerCount: 1_000)
        let outcome = head.withUnsafeBytes { parser.parseResponse($0, limits: limits, requestMethod: exchange.method) }
        guard case .complete = outcome else {
            _ = parser.parseResponse(rawHead, limits: ResponseReader.headLimits, requestMethod: exchange.method)
            return nil
        }
        return head
    }
}
