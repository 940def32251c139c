import Gossip

/// What does not pass between this node and a living member, for operators.
enum MemberFault: String, CaseIterable {
    case parted
    case udpBlocked = "udp_blocked"
    case tcpBlocked = "tcp_blocked"
    case smallMTU = "small_mtu"
    case otherVersion = "other_ip_version"

    /// The worst fault on the way to a member; nil when all traffic passes.
    init?(of member: ClusterView.Member) {
        if member.isParted {
            self = .parted
        } else if member.isTCPOnly {
            self = .udpBlocked
        } else {
            switch member.blocked.first {
            case .streams: self = .tcpBlocked
            case .fullPackets: self = .smallMTU
            case .otherVersion: self = .otherVersion
            case nil: return nil
            }
        }
    }

    /// What is wrong with the member at this address, and what to do.
    func text(of address: PeerAddress) -> String {
        switch self {
        case .parted:
            "cannot be reached from here, though others reach it: open \(address.text) for UDP and TCP between the two, both ways"
        case .udpBlocked: "cannot be reached over UDP, though TCP passes: open \(address.text) for UDP"
        case .tcpBlocked: "cannot be reached over TCP, though UDP passes: open \(address.text) for TCP"
        case .smallMTU: "does not get full packets: let the link to \(address.text) carry 1,280 bytes"
        case .otherVersion: "has only addresses of the other IP version: set cluster.address to [::]:\(address.port)"
        }
    }

    /// The living members that not all traffic of a view's node reaches.
    static func troubles(in view: ClusterView) -> [ClusterReport.Trouble] {
        let own = view.members.first { $0.identity == view.own }
        let others = view.living.filter { $0.identity != view.own }
        // A firewall of this host keeps out the answers of all others.
        let isOwnPort = others.count > 1 && others.allSatisfy(\.isTCPOnly)
        return others.compactMap { member in
            guard let fault = Self(of: member) else { return nil }
            var text = fault.text(of: member.address)
            if isOwnPort, let own {
                text = "cannot be reached over UDP, like all others: open \(own.address.text) for UDP, on this host"
            }
            return .init(name: member.identity.name, kind: fault.rawValue, text: text)
        }
    }
}
