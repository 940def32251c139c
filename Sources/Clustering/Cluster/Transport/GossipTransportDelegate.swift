import Gossip

/// Receives the decrypted messages and the failures of a ``GossipTransport``, on its event loop.
protocol GossipTransportDelegate: AnyObject {
    /// Whether incoming messages are processed.
    var isReceiving: Bool { get }

    func receivedPacket(_ payload: [UInt8], from sender: MemberIdentity, at source: PeerAddress)
    /// Handles a packet from an outdated process, whose node name now belongs to the later process `newest`.
    func receivedStalePacket(
        from sender: MemberIdentity,
        newestIdentity newest: MemberIdentity,
        source: PeerAddress,
        size: Int
    )
    /// Returns the response to a request, encrypted with `seal`, or nil to close the connection.
    func respond(to payload: [UInt8], from sender: MemberIdentity, seal: ([UInt8]) -> [UInt8]?) -> [UInt8]?
    func receivedResponse(from sender: MemberIdentity)
    func droppedMessage(_ reason: PacketDropReason, _ transport: GossipTrafficCount.Transport, from source: PeerAddress)
    func sendFailed(to address: PeerAddress)
}
