import Gossip
import NIOCore

/// One member's reply to a ``PeerQuery``.
package struct PeerQueryReply: Sendable, Equatable {
    package enum Outcome: Sendable, Equatable {
        /// The opaque response body.
        case answered([UInt8])
        /// The member did not respond in time.
        case silent
        /// The member's release does not support peer queries.
        case older
    }

    package var member: String
    package var outcome: Outcome
}

/// Application-level queries between members.
extension ClusterRunner {
    private static let inquiriesMax = 64
    /// The response timeout, short enough for interactive use and long enough for a healthy member.
    private static let inquiryPatience = TimeAmount.milliseconds(800)

    func makeInquirer() -> GossipTCPClient {
        GossipTCPClient(
            exchangesMax: Self.inquiriesMax,
            frameMax: PacketSealer.frameMax(transferMax: self.settings.gossip.transferMax),
            timeout: Self.inquiryPatience,
            eventLoop: self.eventLoop
        )
    }

    /// Queries the named live members, or all if `names` is nil, and returns their replies sorted by name.
    ///
    /// `waitsLonger` extends the timeout to as long as members keep a connection open.
    func inquire(_ question: [UInt8], of names: Set<String>?, isPatient: Bool = false) -> EventLoopFuture<
        [PeerQueryReply]
    > {
        guard self.life == .running else { return self.eventLoop.makeSucceededFuture([]) }
        let members = (self.view?.living ?? []).filter { member in
            member.identity != self.own && names?.contains(member.identity.name) != false
        }
        let payload = PeerQuery.payload(asking: question, settings: self.settings.gossip)
        let timeout = isPatient ? self.serverTimeout : Self.inquiryPatience
        var replies: [EventLoopFuture<PeerQueryReply>] = []
        for (place, member) in members.enumerated() {
            // Beyond the concurrency limit, each query waits for an earlier one.
            let before = place < Self.inquiriesMax ? nil : replies[place - Self.inquiriesMax]
            let outcome =
                before.map { $0.flatMap { _ in self.ask(member, payload, timeout) } }
                ?? self.ask(member, payload, timeout)
            replies.append(outcome.map { PeerQueryReply(member: member.identity.name, outcome: $0) })
        }
        return EventLoopFuture.whenAllSucceed(replies, on: self.eventLoop)
    }

    private func ask(_ member: ClusterView.Member, _ payload: [UInt8], _ timeout: TimeAmount) -> EventLoopFuture<
        PeerQueryReply.Outcome
    > {
        guard let number = member.protocolNumber, number >= GossipProtocol.inquiries else {
            return self.eventLoop.makeSucceededFuture(member.protocolNumber == nil ? .silent : .older)
        }
        guard self.life == .running, let (request, mark) = self.sealer.request(payload) else {
            return self.eventLoop.makeSucceededFuture(.silent)
        }
        let promise = self.eventLoop.makePromise(of: PeerQueryReply.Outcome.self)
        let address = member.address
        let isBegun = self.inquirer.begin(
            to: address.socketAddress,
            request: request,
            timeout: timeout,
            foresee: { [weak self] in self?.opener.foresee($0, as: .answer, answering: mark) },
            completion: { [weak self] end in
                let answer = self?.answer(of: end, to: mark, from: address, requestSize: request.count)
                // Another node may have this address by now.
                let isMember = answer?.sender.name == member.identity.name
                let bytes = isMember ? answer.flatMap { PeerQuery.answer(in: $0.payload) } : nil
                promise.succeed(bytes.map(PeerQueryReply.Outcome.answered) ?? .silent)
            }
        )
        if !isBegun { promise.succeed(.silent) }
        return promise.futureResult
    }

    /// Responds to another member's ``PeerQuery``.
    func answer(_ question: [UInt8], of mark: SealedMessageID) -> [UInt8]? {
        guard let answer = self.hooks.onInquiry(question) else { return nil }
        return PeerQuery.payload(answering: answer, settings: self.settings.gossip)
            .flatMap { self.sealer.answer($0, to: mark) }
    }
}

/// Resolves names of backends through other members.
extension ClusterRunner {
    /// The timeout for a response; needed because a gossip machine that is replaced meanwhile forgets the request.
    private static let namePatience = TimeAmount.seconds(5)

    /// Resolves a name through other members and returns the freshest result, if any.
    func find(_ question: PeerLookupResult.Question) -> EventLoopFuture<PeerLookupResult?> {
        guard self.life == .running else { return self.eventLoop.makeSucceededFuture(nil) }
        let promise = self.eventLoop.makePromise(of: PeerLookupResult?.self)
        let isFirst = self.nameWaiters[question] == nil
        self.nameWaiters[question, default: []].append(promise)
        guard isFirst else { return promise.futureResult }
        let alarm = self.eventLoop.scheduleTask(in: Self.namePatience) { self.found(nil, for: question) }
        promise.futureResult.whenComplete { _ in alarm.cancel() }
        self.feed(.findName(question))
        return promise.futureResult
    }

    /// Passes the response to all callers that asked for a name.
    func found(_ list: PeerLookupResult?, for question: PeerLookupResult.Question) {
        for promise in self.nameWaiters.removeValue(forKey: question) ?? [] { promise.succeed(list) }
    }
}
