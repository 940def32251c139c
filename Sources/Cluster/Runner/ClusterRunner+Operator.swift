package import Gossip
import Logging
import NIOCore

/// The result of a request to forget a member.
package enum ForgetMemberResult: Sendable, Equatable {
    /// The removal was broadcast to all members.
    case removed
    /// No member has that name.
    case unknownMember
    /// The member counts as live, so it cannot be forgotten.
    case live(MemberState)
    /// The name is this node's own.
    case localNode
    /// This node is not currently in the cluster.
    case unavailable
}

/// Operator commands other than overrides.
extension ClusterRunner {
    /// The timeout for a connectivity survey, which would never complete if the gossip state machine restarted
    /// meanwhile.
    private static let surveyTimeout = TimeAmount.seconds(20)

    /// Removes a dead or departed member from the whole cluster.
    func forgetMember(_ name: String) -> ForgetMemberResult {
        guard self.lifecycle == .running, let members = self.view?.members,
            members.contains(where: { $0.identity == self.localIdentity })
        else { return .unavailable }
        guard name != self.localIdentity.name else { return .localNode }
        guard let member = members.first(where: { $0.identity.name == name }) else { return .unknownMember }
        guard !member.isLive else { return .live(member.state) }
        self.logger.notice("member removed by operator", metadata: ["member": "\(name)"])
        self.dispatch(.forgetMember(name))
        return .removed
    }

    /// Checks connectivity between all members.
    ///
    /// Yields nil if this node is not in the cluster.
    func surveyConnectivity() -> EventLoopFuture<ConnectivitySurveyResult?> {
        guard self.lifecycle == .running else { return self.eventLoop.makeSucceededFuture(nil) }
        let promise = self.eventLoop.makePromise(of: ConnectivitySurveyResult?.self)
        let isFirst = self.surveyWaiters.isEmpty
        self.surveyWaiters.append(promise)
        if isFirst {
            let timer = self.eventLoop.scheduleTask(in: Self.surveyTimeout) { self.completeSurvey(nil) }
            promise.futureResult.whenComplete { _ in timer.cancel() }
        }
        self.dispatch(.surveyConnectivity)
        return promise.futureResult
    }

    /// Delivers the connectivity survey's result to all waiting callers.
    func completeSurvey(_ result: ConnectivitySurveyResult?) {
        let waiting = self.surveyWaiters
        self.surveyWaiters = []
        for promise in waiting { promise.succeed(result) }
    }
}
