import ApusConfiguration
import Backends
import Base
import EventLoops
import Logging
import NIOCore
import Synchronization

/// Starts the endpoints of one HTTP/3 port, and tracks which of its UDP sockets accept new connections.
///
/// Confined to the event loop of the listener's first dispatcher, unless noted otherwise.
final class QUICAcceptor: @unchecked Sendable {
    /// The interval for checking which shared sockets other instances own.
    ///
    /// New connections may go to a dead instance for this long.
    private static let socketOwnershipCheckInterval = TimeAmount.milliseconds(100)
    /// Warn if no QUIC packet has arrived after `Alt-Svc` was sent to this many TCP clients.
    private static let altSvcClientsBeforeUnreachableWarning: UInt64 = 1_000

    private let sockets: QUICSockets
    private let endpoints: [QUICEndpoint]
    private let dispatcher: ConnectionDispatcher
    private let acceptState: SharedSocketAcceptState
    private let logger: Logger
    /// The listener's TLS handshake count on this event loop when the HTTP/3 port was opened.
    ///
    /// The handshakes since then approximate the number of clients to which HTTP/3 was advertised.
    private var tlsHandshakeCountWhenPortOpened: UInt64 = 0
    private var loggedWarnings: Set<String> = []
    private var isClosed = false

    private init(
        _ sockets: QUICSockets,
        endpoints: [QUICEndpoint],
        dispatcher: ConnectionDispatcher,
        acceptState: SharedSocketAcceptState,
        logger: Logger
    ) {
        self.sockets = sockets
        self.endpoints = endpoints
        self.dispatcher = dispatcher
        self.acceptState = acceptState
        self.logger = logger
    }

    /// Claims one UDP socket per event loop, if available, and starts receiving.
    ///
    /// Callable from any thread.
    ///
    /// `acceptState` says whether this instance accepts new connections on shared sockets.
    static func start(
        _ sockets: QUICSockets,
        dispatchers: [ConnectionDispatcher],
        shared: QUICSharedState,
        acceptState: SharedSocketAcceptState,
        logger: Logger
    ) async -> QUICAcceptor {
        for socket in sockets.descriptors { DatagramSocket.prepareForQUIC(socket, at: sockets.address) }
        let endpoints = zip(sockets.claimSocketIndices(maxCount: dispatchers.count), dispatchers).map {
            slot,
            dispatcher in
            QUICEndpoint(sockets, socketIndex: slot, dispatcher: dispatcher, sharedState: shared)
        }
        for endpoint in endpoints { try? await endpoint.worker.eventLoop.submit { endpoint.startReceiving() }.get() }
        let acceptor = QUICAcceptor(
            sockets,
            endpoints: endpoints,
            dispatcher: dispatchers[0],
            acceptState: acceptState,
            logger: logger
        )
        try? await acceptor.dispatcher.worker.eventLoop.submit { acceptor.startSocketOwnershipChecks() }.get()
        return acceptor
    }

    private func startSocketOwnershipChecks() {
        self.tlsHandshakeCountWhenPortOpened = self.dispatcher.listener.metrics.completedTLSHandshakes
        if self.endpoints.isEmpty {
            self.warnOnce(
                "other Apus instances own all HTTP/3 sockets; add ListenDatagram= lines to the socket unit"
            )
        }
        self.checkSocketOwnershipPeriodically()
    }

    private func checkSocketOwnershipPeriodically() {
        let worker = self.dispatcher.worker
        guard !self.isClosed, !worker.isStopped, !self.endpoints.isEmpty else { return }
        self.checkSocketOwnership(
            isAccepting: !self.sockets.isInherited || self.acceptState.shouldAccept(at: worker.now)
        )
        let advertised =
            (self.dispatcher.listener.metrics.completedTLSHandshakes &- self.tlsHandshakeCountWhenPortOpened)
            &* UInt64(worker.loopCount)
        if advertised >= Self.altSvcClientsBeforeUnreachableWarning,
            !self.sockets.hasReceivedPackets.load(ordering: .relaxed)
        {
            self.warnOnce("HTTP/3 is advertised but no packets arrive; allow UDP in firewalls and load balancers")
        }
        let delay = self.sockets.isInherited ? Self.socketOwnershipCheckInterval : .seconds(1)
        worker.eventLoop.scheduleTask(in: delay) { [weak self] in self?.checkSocketOwnershipPeriodically() }
    }

    private func checkSocketOwnership(isAccepting: Bool) {
        let review = self.sockets.updateConnectionSteering(
            forSockets: self.endpoints.map(\.socketIndex),
            accepting: isAccepting
        )
        if review.steeringAttachFailed {
            self.warnOnce(
                "the kernel cannot steer packets by connection ID; QUIC connection migration will fail"
            )
        }
        guard let first = self.endpoints.first else { return }
        first.watchSocketsOwnedByNoProcess(
            at: review.firstAcceptingSocketIndex == first.socketIndex ? review.unownedSocketIndices : []
        )
    }

    private func warnOnce(_ text: String) {
        guard self.loggedWarnings.insert(text).inserted else { return }
        let address = Endpoint(self.sockets.address).text
        self.logger.warning(
            "\(text)",
            metadata: ["listener": "\(self.dispatcher.listener.name)", "address": "\(address)"]
        )
    }

    /// Stops accepting QUIC connections, which other instances then take, and drains existing ones.
    ///
    /// Callable from any thread.
    func close() async {
        try? await self.dispatcher.worker.eventLoop.submit {
            self.isClosed = true
            self.checkSocketOwnership(isAccepting: false)
        }.get()
        for endpoint in self.endpoints { try? await endpoint.worker.eventLoop.submit { endpoint.drain() }.get() }
    }
}
