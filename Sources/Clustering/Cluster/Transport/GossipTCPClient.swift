import Gossip
import NIOCore

/// Sends the gossip state machine's TCP requests.
///
/// Each gets a new connection, because probes and link checks must find out whether a member accepts one. Confined to
/// its event loop.
final class GossipTCPClient {
    /// The limit on concurrent gossip TCP requests.
    ///
    /// The gossip state machine issues up to 16 ordinary requests, plus one to join the cluster and one to synchronize
    /// its state.
    static let maxConcurrentRequests = 18

    private let transport: GossipTransport
    private let timeout: TimeAmount
    private var connections: [OutboundGossipHandler] = []

    init(transport: GossipTransport, timeout: TimeAmount) {
        (self.transport, self.timeout) = (transport, timeout)
    }

    /// Connects to a member, sends one request and reads the response.
    ///
    /// `completion` is called once, unless ``cancelAll()`` comes first or the request cannot start.
    ///
    /// - Returns: False if too many requests are in progress.
    func startExchange(
        _ payload: [UInt8],
        with address: PeerAddress,
        completion: @escaping (OutboundGossipHandler.Outcome, GossipTransport.Response?) -> Void
    ) -> Bool {
        guard self.connections.count < Self.maxConcurrentRequests else {
            self.transport.recordUnsentRequest(payload)
            return false
        }
        let connection: OutboundGossipHandler = self.transport.makeConnection(to: address)
        self.connections.append(connection)
        self.transport.startExchange(payload, over: connection, timeout: self.timeout) { outcome, response in
            self.connections.removeAll { $0 === connection }
            connection.close()
            completion(outcome, response)
        }
        return true
    }

    /// Aborts all pending gossip TCP requests without calling their completion handlers.
    func cancelAll() {
        for connection in exchange(&self.connections, with: []) { connection.close() }
    }
}
