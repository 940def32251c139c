import ClusterLimits
import Gossip
import NIOCore

/// Sends load balancing and connection limit messages to the live members whose protocol version supports them.
///
/// Confined to the control event loop.
final class DataPlanePeerMessageSender: @unchecked Sendable {
    /// The control event loop, or nil without a cluster.
    var eventLoop: (any EventLoop)?
    var sendPacket: (DataPlanePeerMessage, [PeerAddress]) -> Void = { _, _ in }
    private(set) var hasMemberOnOlderRelease: Bool = false
    /// The lowest protocol version that a live member has announced.
    private(set) var minProtocolVersion: UInt8 = .max
    /// The peers in this node's zone.
    private(set) var peersInZone: Set<MemberIdentity> = []
    private(set) var peers: [MemberIdentity: PeerAddress] = [:]

    var now: Microseconds { Int(NIODeadline.now().uptimeNanoseconds / 1_000) }

    func apply(_ view: ClusterView) {
        let others: [ClusterView.Member] = view.liveMembers.filter { $0.identity != view.localIdentity }
        // A member announces its protocol version just after it joins. Until then, assume that it supports balancing
        // messages, since a member without them would make the cluster-wide `max_connections` limits approximate.
        let supporting: [ClusterView.Member] = others.filter {
            $0.protocolNumber ?? .max >= GossipProtocolVersion.firstWithDataPlaneMessages
        }
        self.hasMemberOnOlderRelease = supporting.count < others.count
        self.minProtocolVersion = others.lazy.compactMap(\.protocolNumber).min() ?? .max
        let zone: String? = view.liveMembers.first { $0.identity == view.localIdentity }?.metadata.zone
        self.peersInZone = Set(others.lazy.filter { $0.metadata.zone == zone }.map(\.identity))
        self.peers = Dictionary(supporting.map { ($0.identity, $0.address) }) { first, _ in first }
    }

    func send(_ message: DataPlanePeerMessage, to member: MemberIdentity) {
        if let address = self.peers[member] { self.sendPacket(message, [address]) }
    }

    func broadcast(_ message: DataPlanePeerMessage) { self.sendPacket(message, Array(self.peers.values)) }
}
