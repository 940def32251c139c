import Gossip
import Logging

extension GossipLogEvent {
    /// Logs the event.
    ///
    /// The gossip machine has already applied rate limiting.
    func log(to logger: Logger) {
        switch self {
        case .memberUp(let member):
            logger.notice("member is up", metadata: member.logMetadata)
        case .memberSuspect(let member, let accuser):
            logger.info(
                "member is not responding",
                metadata: member.logMetadata.merging(["accuser": "\(accuser)"]) { $1 }
            )
        case .memberDead(let member):
            logger.warning(
                "member declared dead: no response within the suspicion timeout",
                metadata: member.logMetadata
            )
        case .memberLeft(let member):
            logger.notice("member has left", metadata: member.logMetadata)
        case .outdated(let member):
            logger.error("\(member)", metadata: ["member": "\(member.name)"])
        case .refuted(let accuser):
            logger.warning(
                "this node was wrongly suspected of failure: the node or the network is slow",
                metadata: ["accuser": "\(accuser)"]
            )
        case .tcpOnly(let member):
            logger.warning(
                "member is reachable over TCP but not UDP: open its port for UDP",
                metadata: member.logMetadata
            )
        case .unreachable(let address):
            logger.warning(
                "members cannot reach this node: check cluster.advertise and that the port is open for UDP",
                metadata: ["advertise": "\(address.displayString)"]
            )
        case .blocked(let failure, let member, let isEverywhere):
            logger.warning(failure.explanation(affectsAllMembers: isEverywhere), metadata: member.logMetadata)
        case .unblocked(let failure, let member):
            logger.notice(failure.recoveryMessage, metadata: member.logMetadata)
        case .inboundTCPBlocked(let member):
            logger.warning(
                "members cannot connect to this node over TCP, though UDP works: open its port for TCP",
                metadata: member.logMetadata
            )
        case .linkDown(let member):
            logger.warning(
                "cannot reach a member that others can reach: open the port for UDP and TCP between the two nodes",
                metadata: member.logMetadata
            )
        case .linkRestored(let member):
            logger.notice("connectivity with member restored", metadata: member.logMetadata)
        case .malformed(let member):
            logger.warning(
                "malformed packet from member: it may run an incompatible version",
                metadata: member.logMetadata
            )
        case .limitReached(let limit):
            logger.warning(
                "gossip limit exceeded: some cluster data was dropped",
                metadata: ["limit": "\(limit.rawValue)", "remedy": "\(limit.remedy)"]
            )
        case .clockSkew(let member):
            logger.warning(
                "member's clock is ahead of this node's clock",
                metadata: ["member": "\(member)", "remedy": "synchronize the hosts' clocks with NTP"]
            )
        }
    }
}

extension GossipProtocolLimit {
    /// The advice to log when the limit is exceeded.
    fileprivate var remedy: String {
        switch self {
        case .members: "run fewer nodes, or split the cluster"
        case .overrides: "clear unused overrides with 'apus overrides remove'"
        case .additions: "copy the backends added at run time into the configuration, then run 'apus overrides remove'"
        case .nameLength: "shorten the name of the pool or backend"
        case .healthReports: "check fewer backends, or add nodes to share the health checks"
        case .relayedLoad: "use fewer backends, or split the cluster"
        case .transferSize: "use fewer backends and overrides, or split the cluster"
        }
    }
}

extension MemberIdentity {
    /// The log fields that identify the member.
    var logMetadata: Logger.Metadata { ["member": "\(self.name)", "epoch": "\(self.epoch)"] }
}
