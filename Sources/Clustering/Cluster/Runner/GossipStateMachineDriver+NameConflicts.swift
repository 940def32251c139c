import Gossip
import Logging

/// Resolves conflicts between two live nodes with one name, as after a machine was cloned.
///
/// The node that had the name first keeps it, and the newcomer takes another one in the cluster, so that both can serve.
extension GossipStateMachineDriver {
    /// The range of the random offset, in milliseconds, added to the epoch when two nodes have the same name and start
    /// time.
    private static let epochJitter: ClosedRange<UInt64> = 1...500

    /// Handles a conflict with another live node that has this node's name and the same or a later epoch (process start
    /// time).
    func resolveNameConflict(with otherNode: MemberIdentity, at address: PeerAddress) {
        guard self.lifecycle == .running, otherNode.epoch >= self.localIdentity.epoch else { return }
        let addressField: Logger.MetadataValue = "\(address.displayString)"
        if otherNode == self.localIdentity {
            // Two nodes with the same name and epoch cannot be distinguished. The node that detects this takes a later
            // epoch, which makes it the newer of the two.
            let epoch = MemberIdentity.epoch(forProcessStartedAt: otherNode.epoch + UInt64.random(in: Self.epochJitter))
            self.restartGossipMachine(as: MemberIdentity(name: self.localIdentity.name, epoch: epoch))
        } else if otherNode.hasReclaimedName(from: self.localIdentity) {
            let name = self.unusedNodeName()
            self.logger.error(
                "node name already in use: joining under a different name; give this node a unique name",
                metadata: ["name": "\(self.localIdentity.name)", "taken": "\(name)", "address": addressField]
            )
            self.restartGossipMachine(as: MemberIdentity(name: name, epoch: self.localIdentity.epoch))
            self.hooks.onRenamed(name)
        } else {
            self.logger.error(
                "another node started with this node's name: keeping the name; rename the other node",
                metadata: ["name": "\(self.localIdentity.name)", "address": addressField]
            )
            self.restartGossipMachine(as: otherNode.identityForReclaimingName(random: UInt64.random(in: .min ... .max)))
        }
    }

    /// Returns the configured node name with the lowest unused numeric suffix, such as `lb-1~2`.
    private func unusedNodeName() -> String {
        let names = Set((self.view?.members ?? []).map(\.identity.name))
        let name = self.settings.nodeName
        var number = 2
        while names.contains("\(name)~\(number)") || "\(name)~\(number)" == self.localIdentity.name { number += 1 }
        return "\(name)~\(number)"
    }
}
