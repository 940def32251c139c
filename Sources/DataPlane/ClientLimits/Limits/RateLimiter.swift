package import ApusConfiguration
import Balancing
import Base
import HTTPWire
package import Routing

/// The rate limit of one listener or route.
package final class RateLimiter: Sendable {
    private let bucket: TokenBucket
    /// The request attribute that selects a bucket, such as the client address.
    package let keyExtractor: LimitKeyExtractor
    /// The clients exempt from this limit.
    private let exemptAddresses: AddressSet
    /// The hash seed that keeps this limit's token buckets apart from those of other limits.
    ///
    /// It depends on the rate and burst, so nodes share token usage only if they configure the limit identically.
    private let hashSeed: UInt64
    /// The hash seed that gives OPTIONS requests separate token buckets.
    ///
    /// A CORS preflight thus does not consume the actual request's tokens.
    private let preflightHashSeed: UInt64
    private let table: TokenBucketTable

    /// Creates a limiter.
    ///
    /// `owner` identifies the listener or route.
    init(_ limit: RateLimit, owner: String, table: TokenBucketTable) {
        self.bucket = TokenBucket(limit)
        self.keyExtractor = LimitKeyExtractor(limit.bucketKey)
        self.exemptAddresses = AddressSet(limit.exemptAddresses)
        let period = limit.period.nanoseconds
        self.hashSeed = XXH64.hash("\(owner) \(limit.requestsPerPeriod) \(period) \(limit.burst)")
        self.preflightHashSeed = XXH64.hash("OPTIONS \(owner) \(limit.requestsPerPeriod) \(period) \(limit.burst)")
        self.table = table
    }

    /// Takes a token for a request.
    ///
    /// Returns nil if the request is allowed; otherwise the nanoseconds until the next token.
    package func takeTokenOrDelay(for request: RequestView, now: UInt64) -> UInt64? {
        guard !self.isExempt(request.client.address), let key = self.keyExtractor.keyHash(of: request) else {
            return nil
        }
        let seed = request.parser.request.method == .options ? self.preflightHashSeed : self.hashSeed
        return self.table.takeTokenOrDelay(from: self.bucket, key: WeightedSplit.remixHashKey(key ^ seed), now: now)
    }

    /// Takes a token for a TCP connection or UDP session, by client address.
    func takeTokenOrDelay(for address: IPAddress?, now: UInt64) -> UInt64? {
        guard !self.isExempt(address) else { return nil }
        let key = WeightedSplit.remixHashKey(self.keyExtractor.keyHash(of: address) ^ self.hashSeed)
        return self.table.takeTokenOrDelay(from: self.bucket, key: key, now: now)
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
        _ rateLimit: RateLimit?,
        _ concurrencyLimit: ClientConcurrencyLimit?,
        bans: [BanRule] = [],
        route: String? = nil
    )
        -> [RequestLimit]
    {
        let rateLimit = self.makeLimiter(rateLimit, route: route).map(RequestLimit.rate)
        let concurrencyLimit = self.makeLimiter(concurrencyLimit, route: route).map(RequestLimit.clients)
        // Ban rules come first, so that they can count rejections by the rate and client limits as offenses.
        return (self.banEnforcer?.compileBanRules(bans, scopeName: self.limitScopeName(forRoute: route)) ?? [])
            + [rateLimit, concurrencyLimit].compactMap(\.self)
    }

    /// Returns a route's ban rules, rate limit and client limit, in evaluation order.
    ///
    /// `routeIndex` is the route's position, which identifies its counters if the route has no name for them.
    package func makeLimits(for route: Route, routeIndex: Int) -> [RequestLimit] {
        self.makeLimits(
            route.rateLimit,
            route.clientLimit,
            bans: route.banRules,
            route: route.limitCounterName ?? "\(routeIndex)"
        )
    }

    /// The rate limiter of the listener or the named route, if one is configured.
    package func makeLimiter(_ limit: RateLimit?, route: String? = nil) -> RateLimiter? {
        limit.map { RateLimiter($0, owner: self.limitScopeName(forRoute: route), table: self.tokenBuckets) }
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
