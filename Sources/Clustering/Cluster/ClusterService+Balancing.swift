package import Gossip
import NIOCore

extension ClusterService {
    /// Sends a message to members, unless this node has left the cluster; must be called on the cluster's event loop.
    package func send(_ message: DataPlanePeerMessage, to addresses: [PeerAddress]) {
        self.gossipDriver.eventLoop.assertInEventLoop()
        guard self.gossipDriver.lifecycle == .running else { return }
        let payload: [UInt8] = message.payload
        self.gossipDriver.send(addresses.map { (payload, $0) })
    }
}
