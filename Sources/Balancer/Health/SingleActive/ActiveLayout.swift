/// The hosts and servers of a pool as one node counts them, from which its ``ActiveRisk``s follow.
struct ActiveLayout {
    private let hosts: Int
    /// The number of hosts whose votes count now.
    private let votes: Int
    /// The hosts whose reports arrive neither directly nor relayed.
    private let silentHosts: [String]
    private let servers: Int
    private let respondingServers: Int

    init(_ input: ActiveStateMachine.Input, hosts: [String], removedServers: Int, in view: ActiveView) {
        self.hosts = hosts.count
        votes = view.voteExpiries(of: hosts).count { $0 > view.now }
        silentHosts = Set(hosts).subtracting(view.others.map(\.host) + [view.host]).sorted()

        let checks: [String: ActiveStateMachine.LatestCheck?]? = input.witnesses?.checks
        let listed: Int = checks?.count ?? input.votes.count
        // One missed check is no reason for a warning, nor is a removed server that is about to stop counting.
        let silent: Int = input.votes.count { $0.state == .down && checks?[$0.target.name]??.didRespond == false }
        servers = listed + (silentHosts.isEmpty ? 0 : removedServers)
        respondingServers = listed - silent
    }

    /// The risks under ``WitnessRule``.
    var witnessRisks: [ActiveRisk] {
        guard hosts > 1, meetsRule(votes: votes, responses: respondingServers), respondingServers > 0 else {
            return silentHostRisks
        }

        var risks: [ActiveRisk] = []
        if votes > 1, !meetsRule(votes: votes - 1, responses: respondingServers) {
            risks.append(hosts == 2 ? .tooFewWitnesses(responding: respondingServers, servers: servers) : .noSpareHost)
        }
        if !meetsRule(votes: votes, responses: respondingServers - 1) { risks.append(.noSpareServer) }
        // Both halves may reach a server, so an odd number of servers is no protection.
        let canBothHalvesServe: Bool = hosts.isMultiple(of: 2) && servers > 1 && respondingServers * 2 >= servers
        if silentHosts.isEmpty, canBothHalvesServe { risks.append(.evenSplit(hosts: hosts)) }
        return risks + silentHostRisks
    }

    /// Returns the risks of a pool in which `quorum` hosts suffice.
    func risks(quorum: Int, hasSpareHost: Bool) -> [ActiveRisk] {
        guard hosts > 1 else { return [] }

        var risks: [ActiveRisk] = hasSpareHost ? [] : [.noSpareHost]
        if servers > 1, quorum * 2 <= hosts - silentHosts.count { risks.append(.noMajority) }
        return risks + (silentHosts.count >= quorum ? silentHostRisks : [])
    }

    private var silentHostRisks: [ActiveRisk] { silentHosts.isEmpty ? [] : [.silentHosts(silentHosts)] }

    private func meetsRule(votes: Int, responses: Int) -> Bool {
        votes * 2 > hosts || votes * 2 == hosts && responses * 2 >= servers || responses == servers
    }
}
