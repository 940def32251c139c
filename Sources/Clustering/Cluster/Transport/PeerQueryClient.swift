import Gossip
import NIOCore

/// One member's reply to a ``PeerQuery``.
package struct PeerQueryReply: Sendable, Equatable {
    package enum Outcome: Sendable, Equatable {
        /// The opaque response body.
        case responded([UInt8])
        /// The member did not respond in time.
        case noResponse
        /// The member's release does not support peer queries.
        case unsupported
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

    private struct Query: Sendable {
        var member: ClusterView.Member
        var payload: [UInt8]
        var timeout: TimeAmount
        var outcome: EventLoopPromise<PeerQueryReply.Outcome>
    }

    private let transport: GossipTransport
    private let settings: ClusterSettings
    private let eventLoop: any EventLoop
    private let tcpClient: GossipTCPClient
    private var scheduler: PeerQueryScheduler<Query> = .init(maxConnections: PeerQueryClient.maxConcurrentQueries)
    private var isStopped = false
    /// Whether ``startWaitingQueries()`` is running.
    ///
    /// A connection that fails at once would otherwise re-enter it for
    /// every waiting query, and overflow the stack.
    private var isStartingQueries: Bool = false

    init(transport: GossipTransport, settings: ClusterSettings, eventLoop: any EventLoop) {
        (self.transport, self.settings, self.eventLoop) = (transport, settings, eventLoop)
        self.tcpClient = GossipTCPClient(
            maxConcurrentRequests: Self.maxConcurrentQueries,
            maxFrameSize: GossipPacketEncryptor.maxFrameSize(maxTransferBytes: self.settings.gossip.maxTCPPayloadBytes),
            timeout: Self.peerQueryTimeout,
            eventLoop: self.eventLoop
        )
    }

    /// Fails the queries that are waiting or in progress.
    func failAll() {
        self.fail(self.scheduler.removeWaitingQueries())
        self.tcpClient.failAll()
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
        guard let number = query.member.protocolNumber, !self.isStopped else { return self.fail([query]) }
        guard number >= GossipProtocolVersion.firstWithPeerQueries else { return query.outcome.succeed(.unsupported) }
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
            } else if !self.tryStart(query) {
                self.scheduler.releaseConnection(to: query.member.identity.name, responseTime: nil)
                self.fail([query])
            }
        }
    }

    private func tryStart(_ query: Query) -> Bool {
        let startTime: NIODeadline = self.eventLoop.now
        return self.transport.startExchange(
            query.payload,
            with: query.member.address,
            client: self.tcpClient,
            timeout: query.timeout
        ) { outcome, response in
            let name: String = query.member.identity.name
            // Client requests, such as OIDC logins, wait for queries and must not pile up behind a stalled member.
            if case .timeout = outcome {
                self.fail(self.scheduler.removeWaitingQueries(to: name, ifSilentSince: startTime))
            }
            self.scheduler.releaseConnection(to: name, responseTime: response == nil ? nil : self.eventLoop.now)
            // Verify the responder's name, since another node may have taken over the member's address.
            let isMember = response?.sender.name == name
            let bytes = isMember ? response.flatMap { PeerQuery.decodeResponse(from: $0.payload) } : nil
            query.outcome.succeed(bytes.map(PeerQueryReply.Outcome.responded) ?? .noResponse)
            self.startWaitingQueries()
        }
    }

    private func fail(_ queries: [Query]) {
        for query in queries { query.outcome.succeed(.noResponse) }
    }
}
