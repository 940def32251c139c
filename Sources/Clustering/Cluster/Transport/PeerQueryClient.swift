import Gossip
import NIOCore

/// One member's reply to a ``PeerQuery``.
package struct PeerQueryReply: Sendable, Equatable {
    package enum Outcome: Sendable, Equatable {
        /// The opaque response body.
        case responded([UInt8])
        /// The member did not respond in time.
        case noResponse
    }

    package var memberName: String
    package var outcome: Outcome
}

/// Sends application-level queries to members, bypassing the gossip state machine.
///
/// Confined to its event loop.
final class PeerQueryClient: @unchecked Sendable {
    private static let maxConcurrentQueries = 64
    /// The response timeout, short enough for interactive use and long enough for a healthy member.
    private static let peerQueryTimeout = TimeAmount.milliseconds(800)
    /// How long a query may wait for a connection, as a multiple of its timeout.
    private static let maxQueuedTimeouts: Int = 3
    /// The largest request on a reused connection, which may be sent twice; two large copies would slow each other down.
    private static let maxResentBytes: Int = 16 << 10

    private struct Query: Sendable {
        var member: ClusterView.Member
        var payload: [UInt8]
        var timeout: TimeAmount
        var outcome: EventLoopPromise<PeerQueryReply.Outcome>
    }

    private let transport: GossipTransport
    private let settings: ClusterSettings
    private let eventLoop: any EventLoop
    private let pool: PeerConnectionPool
    /// The queries in progress, by the numbers of their IDs.
    private var exchanges: [UInt64: PeerQueryExchange] = [:]
    private var lastQueryNumber: UInt64 = 0
    /// A bit for each slot that has a query in progress, by member name.
    private var busySlots: [String: UInt64] = [:]
    private var scheduler: PeerQueryScheduler<Query> = .init(maxConnections: PeerQueryClient.maxConcurrentQueries)
    private var isStopped = false
    /// Whether ``startWaitingQueries()`` is running.
    ///
    /// A connection that fails at once would otherwise re-enter it for
    /// every waiting query, and overflow the stack.
    private var isStartingQueries: Bool = false

    init(transport: GossipTransport, settings: ClusterSettings, eventLoop: any EventLoop) {
        (self.transport, self.settings, self.eventLoop) = (transport, settings, eventLoop)
        self.pool = PeerConnectionPool(idleConnections: transport.idleConnections)
    }

    /// Fails the queries that are waiting or in progress.
    func failAll() {
        self.fail(self.scheduler.removeWaitingQueries())
        for exchange in self.exchanges.values { exchange.fail() }
    }

    /// Stops sending queries, including those that wait for the concurrency limit.
    func stop() {
        self.isStopped = true
        self.fail(self.scheduler.removeWaitingQueries())
    }

    /// Queries members, and returns their replies in the same order.
    ///
    /// `usesLongTimeout` raises the timeout to that of inbound gossip connections, after which the member would close
    /// anyway.
    func query(_ members: [ClusterView.Member], _ requestBody: [UInt8], topic: String?, usesLongTimeout: Bool)
        -> EventLoopFuture<
            [PeerQueryReply]
        >
    {
        let payload = PeerQuery.encode(request: requestBody, settings: self.settings.gossip)
        let timeout = usesLongTimeout ? self.transport.inboundConnectionTimeout : Self.peerQueryTimeout
        let now: NIODeadline = self.eventLoop.now
        let replies: [EventLoopFuture<PeerQueryReply>] = members.enumerated().map { index, member in
            // In a large cluster, a query also waits for the earlier queries of the same call.
            let deadline: NIODeadline = now + timeout * (Self.maxQueuedTimeouts + index / Self.maxConcurrentQueries)
            let query = Query(member: member, payload: payload, timeout: timeout, outcome: self.eventLoop.makePromise())
            self.enqueue(query, topic: topic, deadline: deadline)
            return query.outcome.futureResult.map { PeerQueryReply(memberName: member.identity.name, outcome: $0) }
        }
        self.startWaitingQueries()
        return EventLoopFuture.whenAllSucceed(replies, on: self.eventLoop)
    }

    private func enqueue(_ query: Query, topic: String?, deadline: NIODeadline) {
        guard query.member.acceptsQueries, !self.isStopped else { return self.fail([query]) }
        self.scheduler.enqueue(query, to: query.member.identity.name, topic: topic, deadline: deadline)
    }

    private func startWaitingQueries() {
        guard !self.isStartingQueries else { return }
        self.isStartingQueries = true
        defer { self.isStartingQueries = false }
        while let (query, hasExpired) = self.scheduler.dequeue(now: self.eventLoop.now) {
            if hasExpired {
                self.transport.recordExpiredQuery(to: query.member.identity.name)
                self.fail([query])
            } else {
                self.start(query)
            }
        }
    }

    private func start(_ query: Query) {
        let (member, startTime): (ClusterView.Member, NIODeadline) = (query.member, self.eventLoop.now)
        let id: PeerQuery.ID = self.takeID(for: member.identity.name)
        let reusesConnections: Bool = 1...Self.maxResentBytes ~= query.payload.count
        let exchange: PeerQueryExchange = PeerQueryExchange(
            reusesConnections ? PeerQuery.adding(id, to: query.payload) : query.payload,
            to: member.address,
            timeout: query.timeout,
            transport: self.transport,
            eventLoop: self.eventLoop
        )
        self.exchanges[id.number] = exchange
        exchange.start(reusing: reusesConnections ? self.pool.take(for: member) : nil) { result in
            self.release(id, of: member.identity.name)
            if case .responded(let response, let connection) = result {
                let isKept: Bool = reusesConnections && response.sender == member.identity
                if isKept { self.pool.add(connection, for: member) } else { connection.close() }
            } else {
                // Each of them would delay another query to a member that is hung or unreachable.
                self.pool.closeAll(for: member)
            }
            self.finish(query, startedAt: startTime, result)
        }
    }

    private func finish(_ query: Query, startedAt startTime: NIODeadline, _ result: PeerQueryExchange.Result) {
        let name: String = query.member.identity.name
        var (body, responseTime): ([UInt8]?, NIODeadline?) = (nil, nil)
        switch result {
        case .responded(let response, _):
            responseTime = self.eventLoop.now
            // Verify the responder's name, since another node may have taken over the member's address.
            if response.sender.name == name { body = PeerQuery.decodeResponse(from: response.payload) }
        // Client requests, such as OIDC logins, wait for queries and must not pile up behind a stalled member.
        case .timedOut: self.fail(self.scheduler.removeWaitingQueries(to: name, ifSilentSince: startTime))
        case .failed: break
        }
        self.scheduler.releaseConnection(to: name, responseTime: responseTime)
        query.outcome.succeed(body.map(PeerQueryReply.Outcome.responded) ?? .noResponse)
        self.startWaitingQueries()
    }

    /// Returns a new ID in the member's lowest free slot; the scheduler gives a member fewer connections than slots.
    private func takeID(for member: String) -> PeerQuery.ID {
        let slot: Int = (~self.busySlots[member, default: 0]).trailingZeroBitCount
        self.busySlots[member, default: 0] |= 1 << slot
        self.lastQueryNumber += 1
        return PeerQuery.ID(slot: UInt8(slot), number: self.lastQueryNumber)
    }

    private func release(_ id: PeerQuery.ID, of member: String) {
        self.exchanges[id.number] = nil
        let busy: UInt64 = self.busySlots[member, default: 0] & ~(1 << id.slot)
        self.busySlots[member] = busy == 0 ? nil : busy
    }

    private func fail(_ queries: [Query]) {
        for query in queries { query.outcome.succeed(.noResponse) }
    }
}
