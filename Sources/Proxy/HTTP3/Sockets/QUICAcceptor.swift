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
    /// How often other instances' slots are checked.
    ///
    /// New connections may go to a dead instance for this long.
    private static let reviewPause = TimeAmount.milliseconds(100)
    /// The number of TCP clients sent `Alt-Svc` after which the absence of QUIC packets causes a warning.
    private static let toldMax: UInt64 = 1_000

    private let sockets: QUICSockets
    private let endpoints: [QUICEndpoint]
    private let entrance: ConnectionDispatcher
    private let accepting: SharedAcceptState
    private let logger: Logger
    /// The listener's handshakes on this loop when the port was opened.
    private var handshakesBefore: UInt64 = 0
    private var warnings: Set<String> = []
    private var isClosed = false

    private init(
        _ sockets: QUICSockets,
        endpoints: [QUICEndpoint],
        entrance: ConnectionDispatcher,
        accepting: SharedAcceptState,
        logger: Logger
    ) {
        self.sockets = sockets
        self.endpoints = endpoints
        self.entrance = entrance
        self.accepting = accepting
        self.logger = logger
    }

    /// Claims a slot per event loop, if available, and starts receiving.
    ///
    /// Callable from any thread.
    ///
    /// `accepting` says whether this instance accepts new connections on shared sockets.
    static func start(
        _ sockets: QUICSockets,
        entrances: [ConnectionDispatcher],
        shared: QUICSharedState,
        accepting: SharedAcceptState,
        logger: Logger
    ) async -> QUICAcceptor {
        for socket in sockets.descriptors { DatagramSocket.prepareForQUIC(socket, at: sockets.address) }
        let endpoints = zip(sockets.claim(entrances.count), entrances).map { slot, entrance in
            QUICEndpoint(sockets, slot: slot, entrance: entrance, shared: shared)
        }
        for endpoint in endpoints { try? await endpoint.worker.eventLoop.submit { endpoint.begin() }.get() }
        let acceptor = QUICAcceptor(
            sockets,
            endpoints: endpoints,
            entrance: entrances[0],
            accepting: accepting,
            logger: logger
        )
        try? await acceptor.entrance.worker.eventLoop.submit { acceptor.begin() }.get()
        return acceptor
    }

    private func begin() {
        self.handshakesBefore = self.entrance.listener.metrics.handshakes
        if self.endpoints.isEmpty {
            self.warn(
                "other instances own all HTTP/3 sockets; add ListenDatagram= lines to the socket unit"
            )
        }
        self.reviewAgainAndAgain()
    }

    private func reviewAgainAndAgain() {
        let worker = self.entrance.worker
        guard !self.isClosed, !worker.isStopped, !self.endpoints.isEmpty else { return }
        self.review(accepting: !self.sockets.isInherited || self.accepting.takesPart(at: worker.now))
        let told = (self.entrance.listener.metrics.handshakes &- self.handshakesBefore) &* UInt64(worker.loopCount)
        if told >= Self.toldMax, !self.sockets.hasPackets.load(ordering: .relaxed) {
            self.warn("HTTP/3 is advertised but no packets arrive; allow UDP in firewalls and load balancers")
        }
        let pause = self.sockets.isInherited ? Self.reviewPause : .seconds(1)
        worker.eventLoop.scheduleTask(in: pause) { [weak self] in self?.reviewAgainAndAgain() }
    }

    private func review(accepting: Bool) {
        let review = self.sockets.review(self.endpoints.map(\.slot), accepting: accepting)
        if review.isRefused {
            self.warn(
                "the kernel cannot steer packets by connection ID; QUIC connection migration will fail"
            )
        }
        guard let first = self.endpoints.first else { return }
        first.care(for: review.caretaker == first.slot ? review.free : [])
    }

    private func warn(_ text: String) {
        guard self.warnings.insert(text).inserted else { return }
        let address = Endpoint(self.sockets.address).text
        self.logger.warning(
            "\(text)",
            metadata: ["listener": "\(self.entrance.listener.name)", "address": "\(address)"]
        )
    }

    /// Leaves new connections to other instances and drains the existing ones.
    ///
    /// Callable from any thread.
    func close() async {
        try? await self.entrance.worker.eventLoop.submit {
            self.isClosed = true
            self.review(accepting: false)
        }.get()
        for endpoint in self.endpoints { try? await endpoint.worker.eventLoop.submit { endpoint.leave() }.get() }
    }
}
