import Gossip
import NIOCore

/// One query to one member, on a reused connection, on a new one, or on both.
///
/// A restart, a NAT or a firewall may have ended the reused connection silently. If it breaks or stays silent for a
/// moment, the query is therefore sent again on a new connection, and the first response wins. The member's
/// ``PeerQueryReplyCache`` applies it only once. Confined to its event loop.
final class PeerQueryExchange {
    enum Result {
        /// The connection is still open, and now belongs to the caller.
        case responded(GossipTransport.Response, OutboundGossipHandler)
        case timedOut
        case failed
    }

    /// How long a reused connection may stay silent, besides two round trips.
    private static let resendDelay: TimeAmount = .milliseconds(100)

    private let payload: [UInt8]
    private let address: PeerAddress
    private let timeout: TimeAmount
    private let transport: GossipTransport
    private let eventLoop: any EventLoop
    private var completion: ((Result) -> Void)?
    /// The connections on which a response may still arrive.
    private var connections: [OutboundGossipHandler] = []
    private var hasOpenedConnection: Bool = false
    private var resendTask: Scheduled<Void>?

    init(
        _ payload: [UInt8],
        to address: PeerAddress,
        timeout: TimeAmount,
        transport: GossipTransport,
        eventLoop: any EventLoop
    ) {
        (self.payload, self.address, self.timeout) = (payload, address, timeout)
        (self.transport, self.eventLoop) = (transport, eventLoop)
    }

    /// Sends the query; `completion` is called once, possibly before this function returns.
    func start(reusing connection: OutboundGossipHandler?, completion: @escaping (Result) -> Void) {
        self.completion = completion
        guard let connection, let roundTrip = connection.handshakeTime else { return self.sendOnNewConnection() }
        // A query that fits into the timeout has a round trip of at most half of it, so a new connection is
        // established before the reused one times out.
        let delay: TimeAmount = min(Self.resendDelay + roundTrip * 2, .nanoseconds(self.timeout.nanoseconds / 2))
        self.resendTask = self.eventLoop.assumeIsolated().scheduleTask(in: delay) { self.sendOnNewConnection() }
        self.send(over: connection)
    }

    func fail() { self.finish(.failed) }

    private func sendOnNewConnection() {
        self.resendTask.take()?.cancel()
        self.hasOpenedConnection = true
        self.send(over: self.transport.makeConnection(to: self.address))
    }

    private func send(over connection: OutboundGossipHandler) {
        self.connections.append(connection)
        self.transport.startExchange(
            self.payload,
            over: connection,
            timeout: self.timeout,
            onResponseStart: { self.abandonConnections(except: connection) },
            completion: { self.attemptEnded(on: connection, $0, response: $1) }
        )
    }

    private func attemptEnded(
        on connection: OutboundGossipHandler,
        _ outcome: OutboundGossipHandler.Outcome,
        response: GossipTransport.Response?
    ) {
        self.connections.removeAll { $0 === connection }
        if let response { return self.finish(.responded(response, connection)) }
        connection.close()
        guard self.hasOpenedConnection else {
            if case .timeout = outcome { return self.finish(.timedOut) }
            return self.sendOnNewConnection()
        }
        switch outcome {
        // A new connection that is established gets its whole timeout, as it would without reuse.
        case .timeout: if !self.connections.contains(where: \.isConnected) { self.finish(.timedOut) }
        // The member cannot be reached, so the reused connection is probably dead too.
        case .failed: self.finish(.failed)
        // The member closes the connection of a copy whose response it has not stored.
        case .responded, .dropped, .noResponse: if self.connections.isEmpty { self.finish(.failed) }
        }
    }

    /// Stops the other attempt, whose copy of a large response would take half of the bandwidth.
    private func abandonConnections(except kept: OutboundGossipHandler?) {
        self.resendTask.take()?.cancel()
        for connection in self.connections where connection !== kept { connection.close() }
        self.connections.removeAll { $0 !== kept }
    }

    private func finish(_ result: Result) {
        self.abandonConnections(except: nil)
        self.completion.take()?(result)
    }
}
