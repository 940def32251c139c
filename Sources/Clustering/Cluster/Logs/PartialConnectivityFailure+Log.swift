import Gossip
import Logging

extension PartialConnectivityFailure {
    /// The log message with the failure's likely cause.
    ///
    /// `affectsAllMembers` is true if all members are affected.
    func explanation(affectsAllMembers: Bool) -> Logger.Message {
        switch self {
        case .tcpBlocked where affectsAllMembers:
            """
            this node cannot connect to any member over TCP, though UDP works, so state transfers and overrides \
            are missed: a firewall on or in front of this host blocks TCP to the cluster port
            """
        case .tcpBlocked:
            """
            this node cannot connect to a member over TCP, though UDP works, so state transfers and overrides \
            are missed: allow TCP to the cluster port, inbound at the member and outbound here
            """
        case .largePacketsLost:
            """
            full-size packets to \(affectsAllMembers ? "all members" : "a member") are lost, though small ones arrive: \
            raise the path MTU to at least 1,280 bytes, or lower the MTU of the hosts' interfaces to match it
            """
        case .ipVersionMismatch:
            """
            this node cannot send to a member because of an IPv4/IPv6 mismatch: on dual-stack hosts set \
            cluster.address to [::]:7946, and give each host an address that the others can use
            """
        }
    }

    /// The log message for recovery from the failure.
    var recoveryMessage: Logger.Message {
        switch self {
        case .tcpBlocked: "this node can connect to the members over TCP again"
        case .largePacketsLost: "full-size packets reach all members again"
        case .ipVersionMismatch: "this node can send to all members again: IPv4/IPv6 mismatch resolved"
        }
    }
}
