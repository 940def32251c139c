import Gossip
import NIOCore

/// The reply of a member's program to a question of another member's program.
package struct InquiryReply: Sendable, Equatable {
    package enum Outcome: Sendable, Equatable {
        /// An answer, whose bytes only the programs interpret.
        case answered([UInt8])
        /// No answer in time.
        case silent
        /// The member runs a release that does not support such questions.
        case older
    }

    package var member: String
    package var outcome: Outcome
}

/// Questions of the members' programs.
extension ClusterRunner {
    /// The most members asked at a time.
    private static let inquiriesMax = 64
    /// The timeout for an answer: short, since people wait for it, and long enough for a member that works.
    private static let inquiryPatience = TimeAmount.milliseconds(800)

    func makeInquirer() -> StreamClient {
        StreamClient(
            exchangesMax: Self.inquiriesMax,
            frameMax: PacketSealer.frameMax(transferMax: self.settings.gossip.transferMax),
            timeout: Self.inquiryPatience,
            eventLoop: self.eventLoop
        )
    }

    /// Asks the programs of other living members.
    ///
    /// `names`: The members to ask; nil for all. `isPatient`: Whether to wait as long as members keep a connection open.
    ///
    /// - Returns: The replies, sorted by the members' names.
    func inquire(_ question: [UInt8], of names: Set<String>?, isPatient: Bool = false) -> EventLoopFuture<
        [InquiryReply]
    > {
        guard self.life == .running else { return self.eventLoop.makeSucceededFuture([]) }
        let members = (self.view?.living ?? []).filter { member in
            member.identity != self.own && names?.contains(member.identity.name) != false
        }
        let payload = Inquiry.payload(asking: question, settings: self.settings.gossip)
        let timeout = isPatient ? self.serverTimeout : Self.inquiryPatience
        var replies: [EventLoopFuture<InquiryReply>] = []
        for (place, member) in members.enumerated() {
            // With more members than may be asked at a time, each further one waits for an earlier one.
            let before = place < Self.inquiriesMax ? nil : replies[place - Self.inquiriesMax]
            let outcome =
                before.map { $0.flatMap { _ in self.ask(member, payload, timeout) } }
                ?? self.ask(member, payload, timeout)
            replies.append(outcome.map { InquiryReply(member: member.identity.name, outcome: $0) })
        }
        return EventLoopFuture.whenAllSucceed(replies, on: self.eventLoop)
    }

    private func ask(_ member: ClusterView.Member, _ payload: [UInt8], _ timeout: TimeAmount) -> EventLoopFuture<
        InquiryReply.Outcome
    > {
        guard let number = member.protocolNumber, number >= GossipProtocol.inquiries else {
            return self.eventLoop.makeSucceededFuture(member.protocolNumber == nil ? .silent : .older)
        }
        guard self.life == .running, let (request, mark) = self.sealer.request(payload) else {
            return self.eventLoop.makeSucceededFuture(.silent)
        }
        let promise = self.eventLoop.makePromise(of: InquiryReply.Outcome.self)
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
                let bytes = isMember ? answer.flatMap { Inquiry.answer(in: $0.payload) } : nil
                promise.succeed(bytes.map(InquiryReply.Outcome.answered) ?? .silent)
            }
        )
        if !isBegun { promise.succeed(.silent) }
        return promise.futureResult
    }

    /// Answers a question of another member's program.
    func answer(_ question: [UInt8], of mark: SealMark) -> [UInt8]? {
        guard let answer = self.hooks.onInquiry(question) else { return nil }
        return Inquiry.payload(answering: answer, settings: self.settings.gossip)
            .flatMap { self.sealer.answer($0, to: mark) }
    }
}

/// Resolves names of backends through other members.
extension ClusterRunner {
    /// The timeout for an answer; needed because a gossip machine that is replaced meanwhile forgets the question.
    private static let namePatience = TimeAmount.seconds(5)

    /// Asks other members what a name resolves to.
    ///
    /// - Returns: The most recent list that any of them has; nil when none of those asked has one.
    func find(_ question: NameList.Question) -> EventLoopFuture<NameList?> {
        guard self.life == .running else { return self.eventLoop.makeSucceededFuture(nil) }
        let promise = self.eventLoop.makePromise(of: NameList?.self)
        let isFirst = self.nameWaiters[question] == nil
        self.nameWaiters[question, default: []].append(promise)
        guard isFirst else { return promise.futureResult }
        let alarm = self.eventLoop.scheduleTask(in: Self.namePatience) { self.found(nil, for: question) }
        promise.futureResult.whenComplete { _ in alarm.cancel() }
        self.feed(.findName(question))
        return promise.futureResult
    }

    /// Passes the answer to all callers that asked for a name.
    func found(_ list: NameList?, for question: NameList.Question) {
        for promise in self.nameWaiters.removeValue(forKey: question) ?? [] { promise.succeed(list) }
    }
}
