import Caching
import HTTPWire
import NIOCore
import Routing
import Synchronization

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
    var cache: ResponseCache?
    private var url: RequestURL = RequestURL()

    override func onUpstreamRequest(_ head: inout ByteBuffer, original request: RequestView, _ context: FilterContext) {
        self.url.read(request)
        context.observeResponse(with: self)
    }

    func onHead(_ head: UnsafeRawBufferPointer, _ context: FilterContext) -> SuppliedResponse? {
        guard let cache = self.cache else { return nil }
        let parser: HeadParser = context.worker.parser
        if parser.response.status < 400 { cache.store.purge([self.url.exactKey(pool: context.pool)]) }
        let groups: [UInt8] = parser.joinedValues(of: "cache-group-invalidation", in: head)
        guard !groups.isEmpty else { return nil }
        guard let tags = CacheGroups.parse(String(decoding: groups, as: UTF8.self)) else {
            context.logFields.cacheDetail = .invalidGroups
            return nil
        }
        let keys: [PurgeKey] = self.url.groupKeys(tags, pool: context.pool)
        cache.store.purge(keys)
        cache.invalidationHandler.withLock { $0 }?(keys)
        return nil
    }

    override func onComplete(_ completed: CompletedRequest, _ context: FilterContext) { self.cache = nil }
}
