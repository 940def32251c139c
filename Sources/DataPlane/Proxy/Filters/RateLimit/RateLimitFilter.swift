import ClientLimits
import HTTPWire
import Routing

/// Applies a `rate_limit`.
final class RateLimitFilter: HTTPFilter {
    private let limiter: RateLimiter

    init(_ limiter: RateLimiter) { self.limiter = limiter }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        guard let delay = self.limiter.takeTokenOrDelay(for: request, now: context.worker.now) else { return .next }
        if self.limiter.keyExtractor.isKeySharedByUnrelatedClients { context.setRejectionCause(.blameless) }
        // Round `Retry-After` up to whole seconds, since a client that retries early is rejected again.
        let seconds = Int(clamping: delay / 1_000_000_000 + 1)
        return .reject(RequestRejection(.rateLimited, retryAfterSeconds: seconds, usesRouteSettings: true))
    }
}
