import Backends
import Balancing
import EventLoops
import NIOConcurrencyHelpers
import NIOCore

/// The UDP listeners and sessions of one event loop.
///
/// Confined to its event loop.
final class PerLoopUDPListeners {
    let loop: EpollEventLoop
    let batch: DatagramBatch
    /// The datagrams that the sessions of all event loops keep for failover, which are ``OptionalMemory``.
    var failoverBudget: BufferBudget = BufferBudget()
    private var listeners: [DatagramListener] = []
    /// This loop's HTTP/3 endpoints.
    private var quicEndpoints: [QUICEndpoint] = []
    private(set) lazy var packetSender = QUICPacketSender(on: self.loop)

    /// Starts the event loop; throws `SystemCallFailure` when descriptors ran out.
    init() throws {
        let batch = DatagramBatch()
        self.batch = batch
        self.loop = try EpollEventLoop.start { batch.flush() }
    }

    /// Starts receiving a listener's datagrams on this loop; the socket belongs to the listener from then on.
    func startListener(
        _ listener: PerLoopListenerState,
        settings: UDPSessionSettings,
        socket: CInt,
        isInherited: Bool,
        on worker: Worker,
        errorLogger: AcceptErrorLogger
    ) -> DatagramListener {
        let begun = DatagramListener(
            listener,
            settings: settings,
            socket: socket,
            isSocketInherited: isInherited,
            on: worker,
            udpListeners: self,
            errorLogger: errorLogger
        )
        self.listeners.append(begun)
        return begun
    }

    /// Removes a closed UDP listener from this event loop.
    func remove(_ listener: DatagramListener) {
        self.loop.retainUntilIterationEnds(listener)
        self.listeners.removeAll { $0 === listener }
    }

    func add(_ endpoint: QUICEndpoint) { self.quicEndpoints.append(endpoint) }

    func remove(_ endpoint: QUICEndpoint) {
        self.loop.retainUntilIterationEnds(endpoint)
        self.quicEndpoints.removeAll { $0 === endpoint }
    }

    /// The number of UDP sessions and QUIC handshakes in progress.
    var sessionCount: Int {
        self.listeners.reduce(0) { $0 + $1.sessionCount }
            + self.quicEndpoints.reduce(0) { $0 + $1.handshakingConnections.count }
    }

    /// Notifies the listeners that a backend resolves to new addresses.
    func backendAddressesChanged(_ backend: SharedBackendState, now: UInt64) {
        for listener in self.listeners { listener.backendAddressesChanged(backend, now: now) }
    }

    func stop(now: UInt64) {
        for listener in self.listeners { listener.close(now: now) }
        for endpoint in self.quicEndpoints { endpoint.close() }
    }
}
