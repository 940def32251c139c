package import ApusConfiguration
import Balancing
package import Base
import HTTPWire
package import Routing

/// The result of checking a client against a limit.
package enum ClientLimitCheckResult: Sendable {
    case unlimited
    /// The client is admitted and counts against its concurrency limit until the slot is released.
    case counted(ClientConnectionSlot)
    case rejected(LocalResponseReason)
}

/// The `client_limit` of one listener or route.
package final class ClientConcurrencyLimiter: Sendable {
    private let maxConcurrentPerClient: Int
    package let keyExtractor: LimitKeyExtractor
    private let exemptAddresses: AddressSet
    /// The hash seed that keeps this limit's counters apart from those of other limits.
    ///
    /// It is equal on all nodes and independent of the limit's value, so counts survive a reload.
    private let hashSeed: UInt64
    private let connectionCounts: ClientConnectionCounts

    /// Creates a limiter.
    ///
    /// `owner` identifies the listener or route.
    init(_ limit: ClientConcurrencyLimit, owner: String, connectionCounts: ClientConnectionCounts) {
        self.maxConcurrentPerClient = limit.maxConnections
        self.keyExtractor = LimitKeyExtractor(limit.clientKey)
        self.exemptAddresses = AddressSet(limit.exemptAddresses)
        self.hashSeed = XXH64.hash("at a time \(owner)")
        self.connectionCounts = connectionCounts
    }

    /// Admits or rejects a request whose head was just parsed.
    package func admit(_ request: RequestView) -> ClientLimitCheckResult {
        self.keyExtractor.keyHash(of: request).map { self.admit(clientHash: $0, address: request.client.address) }
            ?? .unlimited
    }

    /// Admits or rejects a TCP connection or UDP session by client address.
    func admit(_ address: IPAddress?) -> ClientLimitCheckResult {
        self.admit(clientHash: self.keyExtractor.keyHash(of: address), address: address)
    }

    private func admit(clientHash: UInt64, address: IPAddress?) -> ClientLimitCheckResult {
        guard self.exemptAddresses.isEmpty || !self.exemptAddresses.contains(address) else { return .unlimited }
        let key = self.counterKey(for: clientHash)
        guard self.connectionCounts.tryAcquire(key, limit: self.maxConcurrentPerClient) else {
            return .rejected(.clientLimit)
        }
        return .counted(ClientConnectionSlot(clientHash: key, in: self.connectionCounts))
    }

    /// Returns the queue of a request's client; nil if the request has no key.
    package func queue(for request: RequestView) -> ClientSlotQueue? {
        self.keyExtractor.keyHash(of: request).map(self.queue(clientHash:))
    }

    fileprivate func queue(clientHash: UInt64) -> ClientSlotQueue {
        ClientSlotQueue(
            clientHash: self.counterKey(for: clientHash),
            limit: self.maxConcurrentPerClient,
            counts: self.connectionCounts
        )
    }

    private func counterKey(for clientHash: UInt64) -> UInt64 { WeightedSplit.remixHashKey(clientHash ^ self.hashSeed) }
}

/// The limits on each client of a listener with `protocol: tcp` or `udp`.
package final class L4ClientLimits: Sendable {
    private let rateLimiters: [RateLimiter]
    private let clientLimiter: ClientConcurrencyLimiter?

    /// Returns nil if there are no limits, and for HTTP listeners, which limit requests instead.
    package init?(_ listener: Listener, factory: LimiterFactory) {
        self.rateLimiters = factory.makeLimiters(listener.rateLimits)
        self.clientLimiter = factory.makeLimiter(listener.clientLimit)
        let isHTTP = listener.tcpRoutes == nil && listener.udpSessionLimits == nil
        if isHTTP || self.rateLimiters.isEmpty && self.clientLimiter == nil { return nil }
    }

    /// Admits or rejects a new TCP connection or UDP session.
    package func admit(_ address: IPAddress?, now: UInt64) -> ClientLimitCheckResult {
        for (index, limiter) in self.rateLimiters.enumerated() {
            guard let key = limiter.bucketKey(for: address),
                case .empty = limiter.table.takeToken(from: limiter.bucket, key: key, now: now)
            else { continue }
            for passed in self.rateLimiters[..<index] {
                if let key = passed.bucketKey(for: address) {
                    passed.table.returnToken(to: passed.bucket, key: key, now: now)
                }
            }
            return .rejected(.rateLimited)
        }
        return self.clientLimiter?.admit(address) ?? .unlimited
    }

    /// Returns a client's queue; nil without a `client_limit`.
    package func queue(for address: IPAddress?) -> ClientSlotQueue? {
        self.clientLimiter.map { $0.queue(clientHash: $0.keyExtractor.keyHash(of: address)) }
    }
}
