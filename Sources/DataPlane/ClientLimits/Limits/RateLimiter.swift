package import ApusConfiguration
import Balancing
import Base
import HTTPWire
package import Routing

/// One rate limit of a listener or route.
package final class RateLimiter: Sendable {
    package let limit: RateLimit
    /// Identifies the `rate_limit` list that the limit is part of.
    let listID: UInt64
    /// Whether the limit involves no other limit and no delay, so that its requests need no ``RateLimitTokens``.
    package let isStandalone: Bool
    let bucket: TokenBucket
    /// The request attribute that selects a bucket, such as the client address.
    package let keyExtractor: LimitKeyExtractor
    /// The clients exempt from this limit.
    private let exemptAddresses: AddressSet
    /// The hash seed that keeps this limit's token buckets apart from those of other limits.
    ///
    /// It depends on the rate and, without a name, the burst, so nodes share token usage only if they agree on those.
    private let hashSeed: UInt64
    /// The hash seed that gives OPTIONS requests separate token buckets.
    ///
    /// A CORS preflight thus does not consume the actual request's tokens.
    private let preflightHashSeed: UInt64
    let table: TokenBucketTable

    /// Creates a limiter.
    ///
    /// `owner` identifies the listener or route, and `index` is the limit's position in its list of `count`.
    init(_ limit: RateLimit, owner: String, index: Int = 0, count: Int = 1, table: TokenBucketTable) {
        self.limit = limit
        self.listID = XXH64.hash(owner)
        self.isStandalone = count == 1 && limit.name == nil && limit.maxDelay == nil
        self.bucket = TokenBucket(limit)
        self.keyExtractor = LimitKeyExtractor(limit.bucketKey)
        self.exemptAddresses = AddressSet(limit.exemptAddresses)
        let rate: String = "\(limit.requestsPerPeriod) \(limit.period.nanoseconds)"
        let position: String = index == 0 ? "" : " #\(index)"
        // Listener names contain no colon.
        let seed: String = limit.name.map { "name:\($0) \(rate)" } ?? "\(owner) \(rate) \(limit.burst)\(position)"
        self.hashSeed = XXH64.hash(seed)
        self.preflightHashSeed = XXH64.hash("OPTIONS \(seed)")
        self.table = table
    }

    /// Takes a token of a standalone limit for a request.
    ///
    /// Returns nil if the request is allowed; otherwise the nanoseconds until the next token.
    package func takeTokenOrDelay(for request: RequestView, now: UInt64) -> UInt64? {
        self.bucketKey(for: request).flatMap { self.table.takeTokenOrDelay(from: self.bucket, key: $0, now: now) }
    }

    /// The key of a request's bucket; nil if the request is exempt.
    func bucketKey(for request: RequestView) -> UInt64? {
        guard !self.isExempt(request.client.address), let key = self.keyExtractor.keyHash(of: request) else {
            return nil
        }
        let seed = request.parser.request.method == .options ? self.preflightHashSeed : self.hashSeed
        return WeightedSplit.remixHashKey(key ^ seed)
    }

    /// The key of the bucket of a TCP connection or UDP session; nil if its client is exempt.
    func bucketKey(for address: IPAddress?) -> UInt64? {
        self.isExempt(address)
            ? nil : WeightedSplit.remixHashKey(self.keyExtractor.keyHash(of: address) ^ self.hashSeed)
    }

    private func isExempt(_ address: IPAddress?) -> Bool {
        !self.exemptAddresses.isEmpty && self.exemptAddresses.contains(address)
    }
}

/// Creates the rate limiters and client concurrency limiters of one listener.
package struct LimiterFactory: Sendable {
    private let listenerName: String
    private let tokenBuckets: TokenBucketTable
    private let connectionCounts: ClientConnectionCounts
    package let banEnforcer: ListenerBanEnforcer?

    /// Creates a limiter factory for the named listener.
    ///
    /// Its limiters keep their state in `tokenBuckets` and `connectionCounts`.
    package init(
        listenerName: String,
        tokenBuckets: TokenBucketTable,
        connectionCounts: ClientConnectionCounts = ClientConnectionCounts(),
        bans: ListenerBanEnforcer? = nil
    ) {
        self.banEnforcer = bans
        self.listenerName = listenerName
        self.tokenBuckets = tokenBuckets
        self.connectionCounts = connectionCounts
    }

    /// The limits of the listener, or of the named route, in evaluation order.
    package func makeLimits(
        _ rateLimits: [RateLimit],
        _ concurrencyLimit: ClientConcurrencyLimit?,
        bans: [BanRule] = [],
        route: String? = nil
    )
        -> [RequestLimit]
    {
        let rateLimits = self.makeLimiters(rateLimits, route: route).map(RequestLimit.rate)
        let concurrencyLimit = self.makeLimiter(concurrencyLimit, route: route).map(RequestLimit.clients)
        // Ban rules come first, so that they can count rejections by the rate and client limits as offenses.
        return (self.banEnforcer?.compileBanRules(bans, scopeName: self.limitScopeName(forRoute: route)) ?? [])
            + rateLimits + [concurrencyLimit].compactMap(\.self)
    }

    /// Returns a route's ban rules, rate limit and client limit, in evaluation order.
    ///
    /// `routeIndex` is the route's position, which identifies its counters if the route has no name for them.
    package func makeLimits(for route: Route, routeIndex: Int) -> [RequestLimit] {
        self.makeLimits(
            route.rateLimits,
            route.clientLimit,
            bans: route.banRules,
            route: route.limitCounterName ?? "\(routeIndex)"
        )
    }

    /// The rate limiters of the listener or the named route, in evaluation order.
    package func makeLimiters(_ limits: [RateLimit], route: String? = nil) -> [RateLimiter] {
        let limiters: [RateLimiter] = limits.enumerated().map { index, limit in
            RateLimiter(
                limit,
                owner: self.limitScopeName(forRoute: route),
                index: index,
                count: limits.count,
                table: self.tokenBuckets
            )
        }
        // A client's own limits come first, so that its excess never holds a shared token and counts as its offense.
        return limiters.filter { !$0.keyExtractor.isKeySharedByUnrelatedClients }
            + limiters.filter(\.keyExtractor.isKeySharedByUnrelatedClients)
    }

    /// The concurrency limiter of the listener or the named route, if one is configured.
    package func makeLimiter(_ limit: ClientConcurrencyLimit?, route: String? = nil) -> ClientConcurrencyLimiter? {
        limit.map {
            ClientConcurrencyLimiter(
                $0,
                owner: self.limitScopeName(forRoute: route),
                connectionCounts: self.connectionCounts
            )
        }
    }

    /// A unique name for the listener or route that a limit belongs to.
    ///
    /// The separator is a space, which listener names cannot contain.
    private func limitScopeName(forRoute route: String?) -> String {
        route.map { "\(self.listenerName) \($0)" } ?? self.listenerName
    }
}
