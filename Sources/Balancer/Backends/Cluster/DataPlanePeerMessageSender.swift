import ClusterLimits
import Gossip
import NIOCore

/// Sends load balancing and connection limit messages to the live members.
///
/// Confined to the control event loop.
final class DataPlanePeerMessageSender: @unchecked Sendable {
    /// The control event loop, or nil without a cluster.
    var eventLoop: (any EventLoop)?
    var sendPacket: (DataPlanePeerMessage, [PeerAddress]) -> Void = { _, _ in }
    /// The peers in this node's zone.
    private(set) var peersInZone: Set<MemberIdentity> = []
    private(set) var peers: [MemberIdentity: PeerAddress] = [:]

    var now: Microseconds { Int(NIODeadline.now().uptimeNanoseconds / 1_000) }

    func apply(_ view: ClusterView) {
        let others: [ClusterView.Member] = view.liveMembers.filter { $0.identity != view.localIdentity }
        let zone: String? = view.liveMembers.first { $0.identity == view.localIdentity }?.metadata.zone
        self.peersInZone = Set(others.lazy.filter { $0.metadata.zone == zone }.map(\.identity))
        self.peers = Dictionary(others.map { ($0.identity, $0.address) }) { first, _ in first }
    }

    func send(_ message: DataPlanePeerMessage, to member: MemberIdentity) {
        if let address = self.peers[member] { self.sendPacket(message, [address]) }
    }

    func broadcast(_ message: DataPlanePeerMessage) { self.sendPacket(message, Array(self.peers.values)) }
}
