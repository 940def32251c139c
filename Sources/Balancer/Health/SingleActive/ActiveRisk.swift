/// A single failure that would stop a pool's writes or allow two writers, which no rule can prevent.
package enum ActiveRisk: Equatable, Sendable, CustomStringConvertible {
    /// Both of two hosts respond, but fewer than half of the servers, as with standbys that do not listen.
    case tooFewWitnesses(responding: Int, servers: Int)
    case noSpareHost
    case noSpareServer
    /// The hosts can split into halves that both meet ``WitnessRule``.
    case evenSplit(hosts: Int)
    /// The pool's settings let a minority of the hosts serve.
    case noMajority
    /// These hosts do not respond, but may be serving, as when only their cluster port is blocked.
    case silentHosts([String])

    package var description: String {
        switch self {
        case .tooFewWitnesses(let responding, let servers):
            "one more host failure would stop writes, since only \(responding) of \(servers) servers respond; "
                + "add a third host, or set single_active.quorum"
        case .noSpareHost: "one more host failure would stop writes"
        case .noSpareServer: "one more server failure would stop writes"
        case .evenSplit(let hosts):
            "one cut link between two halves of the \(hosts) hosts would allow two writers; add a host at another site"
        case .noMajority: "one cut link between the hosts would allow two writers, since the pool needs no majority"
        case .silentHosts(let hosts):
            "no response from host \(hosts.joined(separator: ", ")); if only the cluster port is blocked, "
                + "a drain or a failover would allow two writers"
        }
    }
}
