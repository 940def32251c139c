import Backends
import Caching
import HTTPWire
import NIOCore
import Routing

/// Purges what the response to an unsafe request has outdated (RFC 9111 section 4.4, RFC 9875), on any route.
final class InvalidationFilter: HTTPFilter {
    private let cache: ResponseCache

    init(_ cache: ResponseCache) { self.cache = cache }

    func perLoopCopy() -> any HTTPFilter { InvalidationFilter(self.cache) }

    func onRequest(_ request: RequestView, _ context: FilterContext) -> FilterResult {
        if !context.method.isSafe { context.state(Invalidation.self).cache = self.cache }
        return .next
    }
}

private final class Invalidation: FilterState, ResponseObserver {
    /// How long a request outlives its client, in nanoseconds; checked every second, this ends it after ten.
    private static let maxTimeWithoutClient: UInt64 = 9_500_000_000

    var cache: ResponseCache?
    private var url: RequestURL = RequestURL()
    private var exactKeys: [PurgeKey] = []
    /// The time until which the response head is worth waiting for without a client.
    private var deadline: UInt64 = 0

    override func onUpstreamRequest(_ head: inout ByteBuffer, original request: RequestView, _ context: FilterContext) {
        self.url.read(request)
        self.exactKeys = head.withUnsafeReadableBytes { self.url.exactKeys(upstream: $0, pool: context.pool) }
        self.deadline = context.stream?.isGRPC == true || context.isUpgrade ? 0 : .max
        context.observeResponse(with: self)
    }

    func onHead(_ head: UnsafeRawBufferPointer, _ context: FilterContext) -> SuppliedResponse? {
        guard let cache = self.cache else { return nil }
        self.deadline = 0
        let parser: HeadParser = context.worker.parser
        if parser.response.status < 400 { cache.store.purge(self.exactKeys) }
        let groups: [UInt8] = parser.joinedValues(of: "cache-group-invalidation", in: head)
        guard !groups.isEmpty else { return nil }
        guard let tags = CacheGroups.parse(String(decoding: groups, as: UTF8.self)) else {
            context.logFields.cacheDetail = .invalidGroups
            return nil
        }
        cache.recordGroups(from: context.poolName)
        cache.purgeEverywhere(self.url.groupKeys(tags, pool: context.pool))
        return nil
    }

    /// An application commits a change even if its editor navigates away, and announces it only in the response.
    func outlivesClient(_ context: FilterContext) -> Bool {
        guard context.worker.now < self.deadline, !context.hasUnreadBody, let pool = context.pool?.current else {
            return false
        }
        return !pool.settings.abortsOnClientHalfClose && pool.shared.queuedRequestCount == 0
            && self.cache?.hasSeenGroups(from: pool.settings.name) == true
    }

    override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) {
        self.deadline = min(self.deadline, context.worker.now + Self.maxTimeWithoutClient)
    }

    func onEnd(_ reason: LocalResponseReason?, _ context: FilterContext) { self.cache = nil }
}
