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

    private let transport: GossipTransport
    private let settings: ClusterSettings
    private let eventLoop: any EventLoop
    private let tcpClient: GossipTCPClient
    private var isStopped = false

    init(transport: GossipTransport, settings: ClusterSettings, eventLoop: any EventLoop) {
        (self.transport, self.settings, self.eventLoop) = (transport, settings, eventLoop)
        self.tcpClient = GossipTCPClient(
            maxConcurrentRequests: Self.maxConcurrentQueries,
            maxFrameSize: GossipPacketEncryptor.maxFrameSize(maxTransferBytes: self.settings.gossip.maxTCPPayloadBytes),
            timeout: Self.peerQueryTimeout,
            eventLoop: self.eventLoop
        )
    }

    /// Fails the queries in progress.
    func failAll() { self.tcpClient.failAll() }

    /// Stops sending queries, including those that wait for the concurrency limit.
    func stop() { self.isStopped = true }

    /// Queries members, and returns their replies in the same order.
    ///
    /// `usesLongTimeout` raises the timeout to that of inbound gossip connections, after which the member would close
    /// anyway.
    func query(_ members: [ClusterView.Member], _ requestBody: [UInt8], usesLongTimeout: Bool) -> EventLoopFuture<
        [PeerQueryReply]
    > {
        let payload = PeerQuery.encode(request: requestBody, settings: self.settings.gossip)
        let timeout = usesLongTimeout ? self.transport.inboundConnectionTimeout : Self.peerQueryTimeout
        var replies: [EventLoopFuture<PeerQueryReply>] = []
        for (index, member) in members.enumerated() {
            // Beyond the concurrency limit, each query waits for an earlier one.
            let before = index < Self.maxConcurrentQueries ? nil : replies[index - Self.maxConcurrentQueries]
            let outcome =
                before.map { $0.flatMap { _ in self.query(member, payload, timeout) } }
                ?? self.query(member, payload, timeout)
            replies.append(outcome.map { PeerQueryReply(memberName: member.identity.name, outcome: $0) })
        }
        return EventLoopFuture.whenAllSucceed(replies, on: self.eventLoop)
    }

    private func query(_ member: ClusterView.Member, _ payload: [UInt8], _ timeout: TimeAmount) -> EventLoopFuture<
        PeerQueryReply.Outcome
    > {
        guard let number = member.protocolNumber, number >= GossipProtocolVersion.firstWithPeerQueries else {
            return self.eventLoop.makeSucceededFuture(member.protocolNumber == nil ? .noResponse : .unsupported)
        }
        guard !self.isStopped else {
            return self.eventLoop.makeSucceededFuture(.noResponse)
        }
        let promise = self.eventLoop.makePromise(of: PeerQueryReply.Outcome.self)
        let didStart = self.transport.startExchange(
            payload,
            with: member.address,
            client: self.tcpClient,
            timeout: timeout,
            countsRejection: false
        ) { _, response in
            // Verify the responder's name, since another node may have taken over the member's address.
            let isMember = response?.sender.name == member.identity.name
            let bytes = isMember ? response.flatMap { PeerQuery.decodeResponse(from: $0.payload) } : nil
            promise.succeed(bytes.map(PeerQueryReply.Outcome.responded) ?? .noResponse)
        }
        if !didStart { promise.succeed(.noResponse) }
        return promise.futureResult
    }
}
