import Cluster
import Control
import Gossip

extension Node {
    /// Removes a permanently gone member from the cluster's member list.
    static func forgetMember(_ name: String, cluster: ClusterService?) async -> AdminCommandOutcome {
        guard let cluster else { return .conflict("cannot forget a member: this node has no cluster") }
        let shown = name.prefix(64)
        switch await cluster.forgetMember(name) {
        case .removed: return .done
        case .unknownMember: return .notFound("no member is named \(shown); apus members lists them")
        case .live(let state):
            return .conflict(
                "\(shown) is \(state.name): only a member that is dead or has left can be forgotten; stop its process first"
            )
        case .localNode:
            return .conflict(
                "\(shown) is this node: stop its process, then run the command on another member"
            )
        case .unavailable: return .unavailable("this node is not currently in the cluster; use another member")
        }
    }
}

extension ConnectivityReport {
    /// Converts the result of a connectivity check to its admin API form.
    init(_ findings: ConnectivitySurveyResult) {
        self.init(
            members: findings.members.map { member in
                Member(
                    name: member.name,
                    address: member.displayAddress,
                    isAlive: member.isLive,
                    responseStatus: ResponseStatus(rawValue: member.status.rawValue) ?? .unresponsive
                )
            },
            passingPathCount: findings.workingNetworkPathCount,
            failedPaths: findings.failedPaths.map {
                FailedNetworkPath(
                    from: $0.from,
                    to: $0.to,
                    isUDPReachable: $0.isUDPReachable,
                    isTCPReachable: $0.isTCPReachable
                )
            }
        )
    }
}
