import Backends
import Base
import Certificates
import EventLoops
import Glibc
import Multiplexing
import NIOCore
import Synchronization
import TLS

/// Serves one UDP socket of an HTTP/3 port: routes packets to their connections and accepts new ones.
///
/// Confined to its event loop.
final class QUICEndpoint: SocketEventSource, @unchecked Sendable {
    /// The number of concurrent handshakes, across all loops, above which clients must validate their address.
    private static let maxHandshakesWithoutRetry = 100
    /// The maximum number of reads used to empty the socket's queue when draining.
    private static let maxReadsOnDrain = 256

    let sockets: QUICSockets
    let socketIndex: Int
    let worker: Worker
    let listener: PerLoopListenerState
    let sharedState: QUICSharedState
    let socketGroupID: QUICSocketGroupID
    let replySocket: DatagramReplySocket
    var certificateCache = QUICCertificateCache()
    var relaySockets: QUICRelaySockets
    private var statelessResponseRateLimiter = EventRateLimiter(burst: 10_000, perSecond: 10_000)
    /// Rate-limits the packets forwarded to other hosts.
    var packetForwardingRateLimiter = EventRateLimiter(burst: 50_000, perSecond: 50_000)
    /// The connections, keyed by each of their connection IDs.
    private var connectionsByID: [ConnectionID: DownstreamHTTP3Connection] = [:]
    /// The connections with a handshake in progress, oldest first.
    private(set) var handshakingConnections: [DownstreamHTTP3Connection] = []
    /// Readers for the shared UDP sockets that no Apus instance owns, keyed by socket index.
    private var unclaimedSocketReadersByIndex: [Int: UnclaimedQUICSocketReader] = [:]
    /// Whether the endpoint is draining: it rejects new connections and closes once the existing ones have ended.
    private var isDrainRequested = false
    private var isClosed = false

    init(_ sockets: QUICSockets, socketIndex: Int, dispatcher: ConnectionDispatcher, sharedState: QUICSharedState) {
        self.sockets = sockets
        self.socketIndex = socketIndex
        self.worker = dispatcher.worker
        self.listener = dispatcher.listener
        self.sharedState = sharedState
        self.socketGroupID = sharedState.socketGroupID(of: sockets)
        self.relaySockets = QUICRelaySockets(from: sockets.address)
        self.replySocket = DatagramReplySocket(
            socket: sockets.descriptors[socketIndex],
            isIPv6: sockets.address.protocol == .inet6
        ) {
            dispatcher.listener.metrics.countQUICPackets($0, .sendFailed)
        }
        super.init()
    }

    func startReceiving() {
        self.worker.udpListeners?.add(self)
        _ = self.worker.epollLoop.watch(self.replySocket.socket, for: self)
    }

    func countPacket(_ outcome: QUICPacketOutcome) { self.listener.metrics.countQUICPackets(1, outcome) }

    // MARK: Input

    override func becameReady(_ events: SocketEvents, now: UInt64) {
        _ = self.receiveDatagramBatch(from: self.replySocket.socket, now: now)
    }

    /// Receives a batch of datagrams, and returns whether there were any.
    fileprivate func receiveDatagramBatch(from socket: CInt, now: UInt64) -> Bool {
        guard !self.isClosed, let batch = self.worker.udpListeners?.batch,
            case .datagrams(let socketIndices) = batch.receiveRequests(from: socket)
        else { return false }
        if !self.sockets.hasReceivedPackets.load(ordering: .relaxed) {
            self.sockets.hasReceivedPackets.store(true, ordering: .relaxed)
        }
        for socketIndex in socketIndices where !self.isClosed {
            let control = batch.controlMessages(socketIndex)
            let arrival = batch.datagramSizes(inSlot: socketIndex, control)
            let clientPath = QUICNetworkPath(
                addressPair: DatagramAddressPair(client: batch.senderAddress(socketIndex), local: control.localAddress)
            )
            var rest = batch.payload(socketIndex, arrival)[...]
            while !rest.isEmpty {
                let datagram = arrival.segmentSize > 0 ? rest.prefix(arrival.segmentSize) : rest
                self.handleDatagram(
                    UnsafeRawBufferPointer(rebasing: datagram),
                    via: clientPath,
                    ecn: control.ecn,
                    now: now
                )
                rest = rest.dropFirst(datagram.count)
            }
        }
        batch.releaseSlots(socketIndices)
        return true
    }

    func handleDatagram(_ datagram: UnsafeRawBufferPointer, via clientPath: QUICNetworkPath, ecn: UInt8, now: UInt64) {
        guard let packet = QUICPacket(datagram) else { return self.countPacket(.dropped) }
        guard packet.headerForm != .otherVersion else {
            return self.sendStatelessResponse(countedAs: .versionNegotiation, via: clientPath, now: now) {
                packet.writeVersionNegotiation(to: $0)
            }
        }
        guard let id = packet.destinationConnectionID else { return self.countPacket(.dropped) }
        if let connection = self.connectionsByID[id] {
            self.countPacket(clientPath.relay == nil ? .received : .relayed)
            connection.receive(datagram, via: clientPath, ecn: ecn, now: now)
        } else if packet.headerForm == .long {
            self.acceptConnection(packet, id: id, via: clientPath, ecn: ecn, now: now)
        } else {
            self.handleUnknownConnection(packet, id: id, via: clientPath, ecn: ecn, now: now)
        }
    }

    /// Reads the shared UDP sockets that no Apus process owns, so that a crashed process's clients are reset promptly.
    func watchSocketsOwnedByNoProcess(at socketIndices: [Int]) {
        for socketIndex in self.unclaimedSocketReadersByIndex.keys where !socketIndices.contains(socketIndex) {
            self.stopReadingSocket(at: socketIndex)
        }
        for socketIndex in socketIndices where self.unclaimedSocketReadersByIndex[socketIndex] == nil && !self.isClosed
        {
            let source = UnclaimedQUICSocketReader(socketIndex, of: self)
            if self.worker.epollLoop.watch(self.sockets.descriptors[socketIndex], for: source) {
                self.unclaimedSocketReadersByIndex[socketIndex] = source
            }
        }
    }

    fileprivate func stopReadingSocket(at socketIndex: Int) {
        guard let source = self.unclaimedSocketReadersByIndex.removeValue(forKey: socketIndex) else { return }
        self.worker.epollLoop.unwatch(self.sockets.descriptors[socketIndex])
        self.worker.epollLoop.retainUntilIterationEnds(source)
    }

    // MARK: New connections

    private func acceptConnection(
        _ packet: QUICPacket,
        id: ConnectionID,
        via clientPath: QUICNetworkPath,
        ecn: UInt8,
        now: UInt64
    ) {
        let date = WallClock.unixNanoseconds
        // While draining a socket shared with other Apus instances, drop the Initial packet instead of rejecting it, so
        // that the retransmission reaches another instance.
        guard !self.isDrainRequested || !self.sockets.isInherited,
            !self.listener.rejectIfDeniedOrBanned(clientPath.addressPair.client.address),
            let keys = self.sharedState.keys,
            let opening = clientPath.addressPair.client.withBytes({
                QUICInitialPacket(packet, from: $0, keys: keys, date: date)
            })
        else { return self.countPacket(.dropped) }
        guard !self.isDrainRequested, !opening.hasInvalidRetryToken, self.isBelowConnectionLimits,
            let configuration = self.listener.current.settings.http3
        else {
            return self.sendStatelessResponse(countedAs: .refused, via: clientPath, now: now) {
                opening.writeConnectionRejection(to: $0)
            }
        }
        let limit: Int = self.listener.current.settings.tlsHandshakeLimits.limit
        let pending: Int = self.listener.counters.quicHandshakes.count
        if opening.isAddressValidated || pending < min(limit / 2, Self.maxHandshakesWithoutRetry) {
            // At the handshake limit, abort the oldest handshake to admit the new one, as for TCP.
            if pending >= limit { self.handshakingConnections.first?.failHandshake(.limit) }
            let connection = DownstreamHTTP3Connection(
                configuration,
                initialConnectionID: id,
                via: clientPath,
                at: self
            )
            self.connectionsByID[id] = connection
            self.handshakingConnections.append(connection)
            self.listener.counters.quicHandshakes.forceAcquire()
            if connection.acceptInitialPacket(opening, packet, via: clientPath, ecn: ecn, keys: keys, now: now) {
                return self.countPacket(.received)
            }
        }
        let next = keys.current.makeConnectionID(self.socketGroupID, socketIndex: self.socketIndex)
        self.sendStatelessResponse(countedAs: .retry, via: clientPath, now: now) { target in
            clientPath.addressPair.client.withBytes {
                opening.writeRetry(to: target, id: next, clientAddress: $0, keys: keys, unixNanoseconds: date)
            }
        }
    }

    /// Whether both the node and the listener are below their connection limits.
    var isBelowConnectionLimits: Bool {
        self.worker.canAcceptClient
            && self.listener.current.settings.concurrencyLimits.connectionLimiter.remainingConnections > 0
    }

    /// Issues a new connection ID and registers it.
    func issueConnectionID(for connection: DownstreamHTTP3Connection, key: QUICKeys.Key) -> ConnectionID {
        while true {
            let id = key.makeConnectionID(self.socketGroupID, socketIndex: self.socketIndex)
            guard self.connectionsByID[id] == nil else { continue }
            self.connectionsByID[id] = connection
            return id
        }
    }

    func retireConnectionID(_ id: ConnectionID) { self.connectionsByID[id] = nil }

    func handshakeEnded(_ connection: DownstreamHTTP3Connection) {
        guard let index = self.handshakingConnections.firstIndex(where: { $0 === connection }) else { return }
        self.handshakingConnections.remove(at: index)
        self.listener.counters.quicHandshakes.release()
    }

    // MARK: Output

    /// Sends the packet that was written to the loop's ``QUICPacketSender`` buffer.
    func sendPacket(length byteCount: Int, via clientPath: QUICNetworkPath, ecn: UInt8) {
        let sender = self.worker.packetSender
        guard let relay = clientPath.relay else {
            return sender.sendPacket(length: byteCount, to: clientPath.addressPair, ecn: ecn, via: self.replySocket)
        }
        let packet = UnsafeRawBufferPointer(start: sender.packetBuffer, count: byteCount)
        self.relayPacket(packet, as: .returned, of: clientPath.addressPair, ecn: ecn, to: relay)
    }

    /// Sends a stateless response, such as a Retry or reset.
    ///
    /// `writePacket` returns its length.
    func sendStatelessResponse(
        countedAs outcome: QUICPacketOutcome,
        via clientPath: QUICNetworkPath,
        now: UInt64,
        _ writePacket: (UnsafeMutableRawPointer) -> Int
    ) {
        guard self.statelessResponseRateLimiter.tryAcquire(at: .nanoseconds(now)) else {
            return self.countPacket(.rateLimited)
        }
        let byteCount = writePacket(self.worker.packetSender.packetBuffer)
        self.countPacket(byteCount > 0 ? outcome : .dropped)
        if byteCount > 0 { self.sendPacket(length: byteCount, via: clientPath, ecn: 0) }
    }

    // MARK: Shutdown

    /// Accepts the connections already queued on the socket, then stops accepting and drains all connections.
    func drain() {
        var calls = 0
        while calls < Self.maxReadsOnDrain,
            self.receiveDatagramBatch(from: self.replySocket.socket, now: self.worker.now)
        {
            calls += 1
        }
        self.isDrainRequested = true
        for connection in Array(self.connectionsByID.values) { connection.drain() }
        self.closeIfDrained()
    }

    /// Whether this endpoint or its worker is draining.
    var isDraining: Bool { self.isDrainRequested || self.worker.isDraining }

    func closeIfDrained() { if self.isDrainRequested, self.connectionsByID.isEmpty { self.close() } }

    /// Closes all QUIC connections and gives up ownership of the UDP socket.
    func close() {
        guard !self.isClosed else { return }
        self.isClosed = true
        for connection in Array(self.connectionsByID.values) { connection.closeNow() }
        // Flush now, since the sockets may close before this event loop iteration ends.
        self.worker.packetSender.iterationEnded()
        self.watchSocketsOwnedByNoProcess(at: [])
        self.worker.epollLoop.unwatch(self.replySocket.socket)
        self.sockets.releaseSocket(self.socketIndex)
        self.relaySockets.close()
        self.worker.udpListeners?.remove(self)
    }
}

/// Reads a shared HTTP/3 socket that no instance on this host owns.
private final class UnclaimedQUICSocketReader: SocketEventSource {
    private let socketIndex: Int
    private let endpoint: QUICEndpoint

    init(_ socketIndex: Int, of endpoint: QUICEndpoint) {
        self.socketIndex = socketIndex
        self.endpoint = endpoint
    }

    override func becameReady(_ events: SocketEvents, now: UInt64) {
        let sockets = self.endpoint.sockets
        guard sockets.isSocketOwnedByNoProcess(at: self.socketIndex) else {
            return self.endpoint.stopReadingSocket(at: self.socketIndex)
        }
        _ = self.endpoint.receiveDatagramBatch(from: sockets.descriptors[self.socketIndex], now: now)
    }
}
