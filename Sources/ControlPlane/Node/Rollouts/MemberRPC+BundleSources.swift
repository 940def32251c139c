import Gossip
import Rollouts

extension MemberRPC {
    /// The members from which this node first tries to download a rollout's configuration bundle.
    func membersToFetchBundleFrom(for rollout: Rollout?, localHost hostName: String) -> [String] {
        guard let rollout else { return [] }
        let (hosts, peers, localName) = (Set(rollout.hosts), self.membersWithEncryptedRPC, self.localNodeName)
        let participants = self.liveMembers.filter { hosts.contains($0.metadata.host) }.map(\.identity.name)
        let origin = (peers + [localName]).first { $0 == rollout.originNode }
        // The canary host must fetch the bundle from the node that it was uploaded to, since no other node has it yet.
        if rollout.state == .running, rollout.steps.first?.hosts == [hostName] { return origin.map { [$0] } ?? [] }
        return ConfigBundleDistributionTree.ancestors(
            ofNode: localName,
            originNode: origin,
            participants: participants.filter(peers.contains)
        )
    }
}
