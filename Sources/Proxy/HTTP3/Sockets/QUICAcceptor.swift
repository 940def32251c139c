import ApusConfiguration
import Backends
import EventLoops
import Logging
import NIOCore
import Synchronization

/// Starts the endpoints of one HTTP/3 port, and tracks which slots accept new connections.
///
/// Confined to the event loop of the listener's first dispatcher, unless noted otherwise.
final class QUICAcceptor: @unchecked Sendable {
    /// The interval for checking which shared sockets other instances own.
    ///
    /// New connections may go to a dead instance for this long.
    private static let socketOwnershipCheckInterval = TimeAmount.milliseconds(100)
    /// The number of TCP clients sent `Alt-Svc` after which the absence of QUIC packets causes a warning.
    private static let noTrafficWarningThreshold: UInt64 = 1_000

    private let sockets: QUICSockets
    private let endpoints: [QUICEndpoint]
    private let dispatcher: ConnectionDispatcher
    private let acceptState: SharedAcceptState
    private let logger: Logger
    /// The listener's TLS handshake count on this event loop when the HTTP/3 port was opened.
    private var initialHandshakeCount: UInt64 = 0
    private var loggedWarnings: Set<String> = []
    private var isClosed = false

    private init(
        _ sockets: QUICSockets,
        endpoints: [QUICEndpoint],
        dispatcher: ConnectionDispatcher,
        acceptState: SharedAcceptState,
        logger: Logger
    ) {
        self.sockets = sockets
        self.endpoints = endpoints
        self.dispatcher = dispatcher
        self.acceptState = acceptState
        self.logger = logger
    }

    /// Claims a slot per event loop, if available, and starts receiving.
    ///
    /// Callable from any thread.
    ///
    /// `accepting` says whether this instance accepts new connections on shared sockets.
    static func start(
        _ sockets: QUICSockets,
        dispatchers: [ConnectionDispatcher],
        shared: QUICSharedState,
        acceptState: SharedAcceptState,
        logger: Logger
    ) async -> QUICAcceptor {
        for socket in sockets.descriptors { DatagramSocket.prepareForQUIC(socket, at: sockets.address) }
        let endpoints = zip(sockets.claimSlots(dispatchers.count), dispatchers).map { slot, dispatcher in
            QUICEndpoint(sockets, socketSlot: slot, dispatcher: dispatcher, sharedState: shared)
        }
        for endpoint in endpoints { try? await endpoint.worker.eventLoop.submit { endpoint.begin() }.get() }
        let acceptor = QUICAcceptor(
            sockets,
            endpoints: endpoints,
            dispatcher: dispatchers[0],
            acceptState: acceptState,
            logger: logger
        )
        try? await acceptor.dispatcher.worker.eventLoop.submit { acceptor.begin() }.get()
        return acceptor
    }

    private func begin() {
        self.initialHandshakeCount = self.dispatcher.listener.metrics.completedHandshakes
        if self.endpoints.isEmpty {
            self.warnOnce(
                "other instances own all HTTP/3 sockets; add ListenDatagram= lines to the socket unit"
            )
        }
        self.checkSocketOwnershipPeriodically()
    }

    private func checkSocketOwnershipPeriodically() {
        let worker = self.dispatcher.worker
        guard !self.isClosed, !worker.isStopped, !self.endpoints.isEmpty else { return }
        self.checkSocketOwnership(
            acceptState: !self.sockets.isInherited || self.acceptState.shouldAccept(at: worker.now)
        )
        let advertised =
            (self.dispatcher.listener.metrics.completedHandshakes &- self.initialHandshakeCount)
            &* UInt64(worker.loopCount)
        if advertised >= Self.noTrafficWarningThreshold, !self.sockets.hasReceivedPackets.load(ordering: .relaxed) {
            self.warnOnce("HTTP/3 is advertised but no packets arrive; allow UDP in firewalls and load balancers")
        }
        let delay = self.sockets.isInherited ? Self.socketOwnershipCheckInterval : .seconds(1)
        worker.eventLoop.scheduleTask(in: delay) { [weak self] in self?.checkSocketOwnershipPeriodically() }
    }

    private func checkSocketOwnership(acceptState: Bool) {
        let review = self.sockets.updateSteering(self.endpoints.map(\.socketSlot), accepting: acceptState)
        if review.steeringAttachFailed {
            self.warnOnce(
                "the kernel cannot steer packets by connection ID; QUIC connection migration will fail"
            )
        }
        guard let first = self.endpoints.first else { return }
        first.readUnownedSockets(for: review.firstAcceptingSlot == first.socketSlot ? review.freeSlots : [])
    }

    private func warnOnce(_ text: String) {
        guard self.loggedWarnings.insert(text).inserted else { return }
        let address = Endpoint(self.sockets.address).text
        self.logger.warning(
            "\(text)",
            metadata: ["listener": "\(self.dispatcher.listener.name)", "address": "\(address)"]
        )
    }

    /// Leaves new connections to other instances and drains the existing ones.
    ///
    /// Callable from any thread.
    func close() async {
        try? await self.dispatcher.worker.eventLoop.submit {
            self.isClosed = true
            self.checkSocketOwnership(acceptState: false)
        }.get()
        for endpoint in self.endpoints { try? await endpoint.worker.eventLoop.submit { endpoint.drain() }.get() }
    }
}
