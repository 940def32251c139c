import Gossip

/// A connectivity problem between this node and a live member, as reported to operators.
enum MemberConnectivityProblem: String, CaseIterable {
    case partitioned = "parted"
    case udpBlocked = "udp_blocked"
    case tcpBlocked = "tcp_blocked"
    case smallMTU = "small_mtu"
    case ipVersionMismatch = "other_ip_version"

    /// The member's most severe connectivity problem, or nil if there is none.
    init?(of member: ClusterView.Member) {
        if member.isPartitioned {
            self = .partitioned
        } else if member.isTCPOnly {
            self = .udpBlocked
        } else {
            switch member.linkFailures.first {
            case .tcpBlocked: self = .tcpBlocked
            case .largePacketsLost: self = .smallMTU
            case .ipVersionMismatch: self = .ipVersionMismatch
            case nil: return nil
            }
        }
    }

    /// The problem and its remedy for the member at this address.
    func message(forMemberAt address: PeerAddress) -> String {
        switch self {
        case .partitioned:
            "is reachable from other members but not from here: open \(address.displayString) for UDP and TCP, both ways"
        case .udpBlocked: "cannot be reached over UDP, though TCP works: open \(address.displayString) for UDP"
        case .tcpBlocked: "cannot be reached over TCP, though UDP works: open \(address.displayString) for TCP"
        case .smallMTU:
            "does not receive full-size packets: raise the path MTU to \(address.displayString) to 1,280 bytes"
        case .ipVersionMismatch:
            "is unreachable (IPv4/IPv6 mismatch): set cluster.address to [::]:\(address.port)"
        }
    }

    /// The problems of all live members in a view, including the outdated ones.
    static func problems(in view: ClusterView) -> [ClusterReport.Problem] {
        let local = view.members.first { $0.identity == view.localIdentity }
        let others = view.liveMembers.filter { $0.identity != view.localIdentity }
        // If UDP fails for every member, this host's firewall is dropping their replies.
        let isLocalPort = others.count > 1 && others.allSatisfy(\.isTCPOnly)
        let outdated: [ClusterReport.Problem] = view.outdatedMembers.map {
            .init(name: $0.name, kind: ClusterReport.Problem.outdatedKind, message: $0.problem)
        }
        let blocked: [ClusterReport.Problem] = others.compactMap { member in
            guard let problem = Self(of: member) else { return nil }
            var text = problem.message(forMemberAt: member.address)
            if isLocalPort, let local {
                text =
                    "cannot be reached over UDP, nor can any other member: open \(local.address.displayString) for UDP on this host"
            }
            return .init(name: member.identity.name, kind: problem.rawValue, message: text)
        }
        return outdated + blocked
    }
}
