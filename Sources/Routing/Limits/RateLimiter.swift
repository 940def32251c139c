package import ApusConfiguration
import Balancing
import Base
import HTTPWire

/// The rate limit of one listener or route.
package final class RateLimiter: Sendable {
    private let bucket: TokenBucket
    /// The part of requests that has a bucket of its own, such as the client's address.
    let key: LimitKey
    /// Clients without this limit.
    private let exempt: AddressSet
    /// Makes the limit's keys differ from all others, and the same on all nodes with the same limit: tokens taken under another
    /// limit would say nothing here.
    private let seed: UInt64
    /// The same for OPTIONS requests, which have buckets of their own: browsers send these before a request to another origin,
    /// and they must not use up the tokens that the request needs.
    private let preflightSeed: UInt64
    private let table: BucketTable

    /// `owner`: Names the listener or the route.
    init(_ limit: RateLimit, owner: String, table: BucketTable) {
        self.bucket = TokenBucket(limit)
        self.key = LimitKey(limit.key)
        self.exempt = AddressSet(limit.except)
        let period = limit.period.nanoseconds
        self.seed = XXH64.hash("\(owner) \(limit.requests) \(period) \(limit.burst)")
        self.preflightSeed = XXH64.hash("OPTIONS \(owner) \(limit.requests) \(period) \(limit.burst)")
        self.table = table
    }

    /// Lets a request through whose head was just parsed.
    ///
    /// Returns nil for a request that may go on, else nanoseconds until one may.
    package func wait(for request: RequestView, now: UInt64) -> UInt64? {
        guard !self.isExempt(request.client.address), let key = self.key.value(of: request) else { return nil }
        let seed = request.parser.request.method == .options ? self.preflightSeed : self.seed
        return self.table.take(from: self.bucket, key: WeightedSplit.spread(key ^ seed), now: now)
    }

    /// The same for a connection or a session, of which only the client's address is known.
    func wait(for address: IPAddress?, now: UInt64) -> UInt64? {
        guard !self.isExempt(address) else { return nil }
        let key = WeightedSplit.spread(self.key.value(of: address) ^ self.seed)
        return self.table.take(from: self.bucket, key: key, now: now)
    }

    private func isExempt(_ address: IPAddress?) -> Bool { !self.exempt.isEmpty && self.exempt.contains(address) }
}

/// Makes the limits of one listener on rates, and on what each client may have at a time.
package struct RateLimiterMaker: Sendable {
    private let listener: String
    private let table: BucketTable
    private let clients: ClientCounts
    package let bans: ListenerBans?

    /// Makes those of the listener with this name, whose buckets and counts are in these tables.
    package init(
        listener: String,
        table: BucketTable,
        clients: ClientCounts = ClientCounts(),
        bans: ListenerBans? = nil
    ) {
        self.bans = bans
        self.listener = listener
        self.table = table
        self.clients = clients
    }

    /// The limits of the listener itself, or of the route with this name, in the order in which requests pass them.
    package func limits(_ rate: RateLimit?, _ clients: ClientLimit?, bans: [BanRule] = [], route: String? = nil)
        -> [RequestLimit]
    {
        let rate = self.make(rate, route: route).map(RequestLimit.rate)
        let clients = self.make(clients, route: route).map(RequestLimit.clients)
        // Bans come first, since they count what the others refuse.
        return (self.bans?.limits(bans, owner: self.owner(route)) ?? []) + [rate, clients].compactMap(\.self)
    }

    /// The listener's own limit on rates, or that of the route with this name; nil where there is none.
    package func make(_ limit: RateLimit?, route: String? = nil) -> RateLimiter? {
        limit.map { RateLimiter($0, owner: self.owner(route), table: self.table) }
    }

    /// The same for what each client may have at a time.
    package func make(_ limit: ClientLimit?, route: String? = nil) -> ClientLimiter? {
        limit.map { ClientLimiter($0, owner: self.owner(route), counts: self.clients) }
    }

    /// No listener's name has a space.
    private func owner(_ route: String?) -> String { route.map { "\(self.listener) \($0)" } ?? self.listener }
}
