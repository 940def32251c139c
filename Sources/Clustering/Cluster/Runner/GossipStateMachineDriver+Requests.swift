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

/// Requests from operators and from other components of the node.
extension GossipStateMachineDriver {
    enum Survey { case connectivity }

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
        let result = self.pendingConnectivitySurveys.result(of: .connectivity)
        self.dispatch(.surveyConnectivity)
        return result
    }

    /// Queries the named live members, or all if `names` is nil, and returns their replies sorted by name.
    func queryPeers(_ query: [UInt8], named names: Set<String>?, topic: String?, usesLongTimeout: Bool)
        -> EventLoopFuture<
            [PeerQueryReply]
        >
    {
        guard self.lifecycle == .running else { return self.eventLoop.makeSucceededFuture([]) }
        let members = (self.view?.members ?? []).filter { member in
            member.isLive && member.identity != self.localIdentity && names?.contains(member.identity.name) != false
        }
        return self.peerQueryClient.query(members, query, topic: topic, usesLongTimeout: usesLongTimeout)
    }

    /// Resolves a name through other members and returns the freshest result, if any.
    func resolveNameThroughPeers(_ query: PeerServiceDiscoveryResult.Query) -> EventLoopFuture<
        PeerServiceDiscoveryResult?
    > {
        guard self.lifecycle == .running else { return self.eventLoop.makeSucceededFuture(nil) }
        return self.pendingPeerLookups.result(of: query) { self.dispatch(.resolveName(query)) }
    }

    /// Announces the hash of this node's certificates.
    func announceCertificates(_ digest: UInt64) {
        if self.certificateTransfer.setLocalDigestIfEncrypted(digest) { self.dispatch(.certificates(digest: digest)) }
    }

    /// Requests a member's certificates, and yields nil without a response.
    func requestCertificates(fromMember name: String, _ request: [UInt8]) -> EventLoopFuture<[UInt8]?> {
        guard self.lifecycle == .running else { return self.eventLoop.makeSucceededFuture(nil) }
        let response = self.certificateTransfer.request(request, fromMember: name) {
            self.dispatch(.requestCertificates(of: name, request: $0))
        }
        return response ?? self.eventLoop.makeSucceededFuture(nil)
    }
}
