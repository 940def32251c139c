import Control
import Gossip

extension MemberRPC {
    /// Returns the other members on the hosts that an operator has named, and rejects a name that no host has.
    func memberNames(onHosts hosts: Set<String>, localHost: String) throws(RolloutCommandError) -> Set<String> {
        let members: [ClusterView.Member] = self.liveMembers + self.members(.lost, .gone)
        let known: Set<String> = Set(members.map(\.metadata.host)).union([localHost])
        if let unknown = hosts.subtracting(known).min() {
            throw RolloutCommandError("no host is named \(unknown); see apus rollout list")
        }
        return Set(members.filter { hosts.contains($0.metadata.host) }.map(\.identity.name))
    }
}
