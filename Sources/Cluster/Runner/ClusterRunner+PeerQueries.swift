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

    package var member: String
    package var outcome: Outcome
}

/// Application-level queries between members.
extension ClusterRunner {
    private static let maxConcurrentQueries = 64
    /// The response timeout, short enough for interactive use and long enough for a healthy member.
    private static let peerQueryTimeout = TimeAmount.milliseconds(800)

    func makeQueryClient() -> GossipTCPClient {
        GossipTCPClient(
            maxExchanges: Self.maxConcurrentQueries,
            maxFrameSize: PacketSealer.maxFrameSize(maxTransfer: self.settings.gossip.maxTransferBytes),
            timeout: Self.peerQueryTimeout,
            eventLoop: self.eventLoop
        )
    }

    /// Queries the named live members, or all if `names` is nil, and returns their replies sorted by name.
    ///
    /// `usesLongTimeout` extends the timeout to as long as members keep a connection open.
    func queryPeers(_ question: [UInt8], of names: Set<String>?, usesLongTimeout: Bool = false) -> EventLoopFuture<
        [PeerQueryReply]
    > {
        guard self.lifecycle == .running else { return self.eventLoop.makeSucceededFuture([]) }
        let members = (self.view?.liveMembers ?? []).filter { member in
            member.identity != self.localIdentity && names?.contains(member.identity.name) != false
        }
        let payload = PeerQuery.payload(request: question, settings: self.settings.gossip)
        let timeout = usesLongTimeout ? self.inboundConnectionTimeout : Self.peerQueryTimeout
        var replies: [EventLoopFuture<PeerQueryReply>] = []
        for (index, member) in members.enumerated() {
            // Beyond the concurrency limit, each query waits for an earlier one.
            let before = index < Self.maxConcurrentQueries ? nil : replies[index - Self.maxConcurrentQueries]
            let outcome =
                before.map { $0.flatMap { _ in self.query(member, payload, timeout) } }
                ?? self.query(member, payload, timeout)
            replies.append(outcome.map { PeerQueryReply(member: member.identity.name, outcome: $0) })
        }
        return EventLoopFuture.whenAllSucceed(replies, on: self.eventLoop)
    }

    private func query(_ member: ClusterView.Member, _ payload: [UInt8], _ timeout: TimeAmount) -> EventLoopFuture<
        PeerQueryReply.Outcome
    > {
        guard let number = member.protocolNumber, number >= GossipProtocol.peerQueries else {
            return self.eventLoop.makeSucceededFuture(member.protocolNumber == nil ? .noResponse : .unsupported)
        }
        guard self.lifecycle == .running, let (request, messageID) = self.sealer.sealRequest(payload) else {
            return self.eventLoop.makeSucceededFuture(.noResponse)
        }
        let promise = self.eventLoop.makePromise(of: PeerQueryReply.Outcome.self)
        let address = member.address
        let didStart = self.peerQueryClient.startExchange(
            to: address.socketAddress,
            request: request,
            timeout: timeout,
            precheck: { [weak self] in self?.opener.validateFrameHeader($0, as: .response, respondingTo: messageID) },
            completion: { [weak self] end in
                let response = self?.response(of: end, to: messageID, from: address, requestSize: request.count)
                // Verify the responder's name, since another node may have taken over the member's address.
                let isMember = response?.sender.name == member.identity.name
                let bytes = isMember ? response.flatMap { PeerQuery.response(in: $0.payload) } : nil
                promise.succeed(bytes.map(PeerQueryReply.Outcome.responded) ?? .noResponse)
            }
        )
        if !didStart { promise.succeed(.noResponse) }
        return promise.futureResult
    }

    /// Responds to another member's ``PeerQuery``.
    func respondToPeerQuery(_ question: [UInt8], of messageID: SealedMessageID) -> [UInt8]? {
        guard let response = self.hooks.onPeerQuery(question) else { return nil }
        return PeerQuery.payload(response: response, settings: self.settings.gossip)
            .flatMap { self.sealer.sealResponse($0, to: messageID) }
    }
}

/// Resolves names of backends through other members.
extension ClusterRunner {
    /// The timeout for a peer DNS lookup, which would never complete if the gossip state machine restarted meanwhile.
    private static let peerLookupTimeout = TimeAmount.seconds(5)

    /// Resolves a name through other members and returns the freshest result, if any.
    func resolveThroughPeers(_ question: PeerLookupResult.Question) -> EventLoopFuture<PeerLookupResult?> {
        guard self.lifecycle == .running else { return self.eventLoop.makeSucceededFuture(nil) }
        let promise = self.eventLoop.makePromise(of: PeerLookupResult?.self)
        let isFirst = self.peerLookupWaiters[question] == nil
        self.peerLookupWaiters[question, default: []].append(promise)
        guard isFirst else { return promise.futureResult }
        let timer = self.eventLoop.scheduleTask(in: Self.peerLookupTimeout) { self.completeLookup(nil, for: question) }
        promise.futureResult.whenComplete { _ in timer.cancel() }
        self.dispatch(.resolveName(question))
        return promise.futureResult
    }

    /// Delivers a peer DNS lookup's result to all callers waiting for it.
    func completeLookup(_ list: PeerLookupResult?, for question: PeerLookupResult.Question) {
        for promise in self.peerLookupWaiters.removeValue(forKey: question) ?? [] { promise.succeed(list) }
    }
}
