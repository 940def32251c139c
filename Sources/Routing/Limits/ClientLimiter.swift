package import ApusConfiguration
import Balancing
package import Base
import HTTPWire

/// What becomes of somebody who comes to a limit.
package enum LimitOutcome: Sendable {
    case free
    /// It is let in, and counts until it leaves.
    case counted(CountedConnection)
    /// It is turned away.
    case refused(AnswerReason)
}

/// The `client_limit` of one listener or route.
package final class ClientLimiter: Sendable {
    private let limit: Int
    let key: LimitKey
    private let exempt: AddressSet
    /// Makes the limit's keys differ from those of others, and the same on all nodes, whatever the limit is: so a reload may change
    /// it and the counts stay.
    private let seed: UInt64
    private let counts: ClientCounts

    /// `owner`: Names the listener or the route.
    init(_ limit: ClientLimit, owner: String, counts: ClientCounts) {
        self.limit = limit.connections
        self.key = LimitKey(limit.key)
        self.exempt = AddressSet(limit.except)
        self.seed = XXH64.hash("at a time \(owner)")
        self.counts = counts
    }

    /// Lets in a request whose head was just parsed, or not.
    package func enter(_ request: RequestView) -> LimitOutcome {
        self.key.value(of: request).map { self.enter($0, of: request.client.address) } ?? .free
    }

    /// The same for a connection or a session, of which only the client's address is known.
    func enter(_ address: IPAddress?) -> LimitOutcome {
        self.enter(self.key.value(of: address), of: address)
    }

    private func enter(_ client: UInt64, of address: IPAddress?) -> LimitOutcome {
        guard self.exempt.isEmpty || !self.exempt.contains(address) else { return .free }
        let key = WeightedSplit.spread(client ^ self.seed)
        guard self.counts.enter(key, limit: self.limit) else { return .refused(.clientLimit) }
        return .counted(CountedConnection(key: key, in: self.counts))
    }
}

/// The limits on each client of a listener with `protocol: tcp` or `udp`.
package final class ArrivalLimits: Sendable {
    private let rate: RateLimiter?
    private let clients: ClientLimiter?

    /// Nil where there are none, and for listeners of HTTP, whose limits are on requests.
    package init?(_ listener: Listener, maker: RateLimiterMaker) {
        self.rate = maker.make(listener.rateLimit)
        self.clients = maker.make(listener.clientLimit)
        let isHTTP = listener.streams == nil && listener.sessions == nil
        if isHTTP || self.rate == nil && self.clients == nil { return nil }
    }

    /// Lets in a new connection or session, or not.
    package func enter(_ address: IPAddress?, now: UInt64) -> LimitOutcome {
        if self.rate?.wait(for: address, now: now) != nil { return .refused(.rateLimited) }
        return self.clients?.enter(address) ?? .free
    }
}
