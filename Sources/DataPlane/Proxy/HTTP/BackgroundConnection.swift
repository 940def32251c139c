import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Carries an exchange that has no client, and runs only for its ``ResponseObserver`` or to finish an upload.
///
/// The worker's registry keeps its ``ClientConnection`` alive like any other, so `Exchange.connection` stays valid. It
/// counts against no connection limit, and appears neither in the access log nor among the requests.
final class BackgroundConnection: DiscardingConnection {
    static let maxPerLoop: Int = 128
    /// How often the observer is asked whether it still wants a response that makes no progress.
    private static let checkInterval: TimeAmount = .seconds(1)

    /// The address that the original client connected to, for PROXY headers.
    let destination: ProxyProtocolHeader.AddressAndPort?
    /// Releases the concurrency slots of an unsafe request; a fetch serves all clients, and holds none.
    fileprivate var slotReleases: [() -> Void] = []

    /// Opens a connection in a client's name; nil if the event loop has too many, or the node is stopping.
    fileprivate init?(replacing original: ClientConnection, delaysDrain: Bool = false) {
        let worker: Worker = original.worker
        guard worker.clients.backgroundCount < Self.maxPerLoop, delaysDrain || !worker.isDraining, !worker.isStopped
        else {
            return nil
        }
        self.destination = UpstreamProxyProtocol.addresses(of: original)?.destination
        let client: ClientConnection = ClientConnection(worker: worker, listener: original.listener)
        super.init(for: client)
        (client.client, client.clientAddressString) = (original.client, original.clientAddressString)
        (client.connection, client.isBackground) = (self, true)
        worker.clients.add(client)
        worker.clients.backgroundCount += 1
        self.scheduleCheck()
    }

    override func didEnd() {
        while let release = self.slotReleases.popLast() { release() }
        self.client.worker.clients.backgroundCount -= 1
    }

    private func scheduleCheck() {
        _ = self.client.worker.eventLoop.assumeIsolated().scheduleTask(in: Self.checkInterval) {
            guard let exchange = self.client.exchange else { return }
            if exchange.isWantedWithoutClient { self.scheduleCheck() } else { self.client.abort(.clientGone) }
        }
    }
}

extension Exchange {
    var isWantedWithoutClient: Bool {
        self.extras?.isFinishingUpload == true && (self.stateMachine.response == .pending || self.isSendingSpooledBody)
            || self.extras?.responseObserver?.outlivesClient(FilterContext(self)) == true
    }

    /// Ends the request for a client that has left, and goes on with the attempt if the observer wants it.
    ///
    /// - Returns: False, with nothing changed, if the exchange must end instead.
    func moveToBackground(now: UInt64) -> Bool {
        let original: ClientConnection = self.connection
        guard !original.isBackground, self.attempt != nil, self.isWantedWithoutClient, let extras = self.extras,
            let carrier = BackgroundConnection(replacing: original)
        else { return false }
        self.move(to: carrier, extras, after: .clientGone, now: now)
        return true
    }

    /// Responds with 504, but goes on with an attempt that has a stored body, since PHP would act on a part of it.
    ///
    /// - Returns: False, with nothing changed, if the exchange must end instead.
    func finishUploadInBackground(now: UInt64) -> Bool {
        let original: ClientConnection = self.connection
        guard !self.method.isSafe, case .attached = self.stateMachine.upstream, let extras = self.extras,
            extras.spooledBody != nil, !original.isBackground,
            let carrier = BackgroundConnection(replacing: original, delaysDrain: true)
        else { return false }
        extras.isFinishingUpload = true
        RequestHedging.cancelEarlierAttempt(of: self)
        self.stateMachine.markBodyNotReplayable()
        self.stateMachine.clientLeft()
        self.writeToClient(LocalResponse(.responseTimeout, retryAfterSeconds: nil, for: self))
        self.stateMachine.unsentResponseDiscarded()
        original.stream?.endResponse()
        self.move(to: carrier, extras, after: .responseTimeout, now: now)
        original.exchangeEnded(original.input.unprocessedBytes == nil ? .close : .linger, now: now)
        return true
    }

    private func move(
        to carrier: BackgroundConnection,
        _ extras: ExchangeExtras,
        after reason: LocalResponseReason,
        now: UInt64
    ) {
        let (original, background): (ClientConnection, ClientConnection) = (self.connection, carrier.client)
        if !self.method.isSafe { carrier.slotReleases = self.filterStates.activeStates.compactMap { $0.detachSlots() } }
        extras.releaseClientResources()
        self.recordEnd(reason, extras, trace: self.finishSpan(reason), now: now)
        original.moveExchange(to: background)
        self.stateMachine.clientLeft()
        // An attempt that is still connecting has a separate timer.
        if self.stateMachine.upstream != .connecting { self.setDeadline(now: now) }
        self.worker.eventLoop.assumeIsolated().execute { background.writabilityChanged(true) }
    }

    /// Sends a prepared GET to this request's pool, with its route's settings, for an observer alone.
    ///
    /// - Returns: False if it cannot start now, in which case the observer gets no event.
    func sendInBackground(_ head: ByteBuffer, for observer: any ResponseObserver) -> Bool {
        guard let pool = self.pool, let background = BackgroundConnection(replacing: self.connection)?.client else {
            return false
        }
        let now: UInt64 = self.worker.now
        let exchange: Exchange = background.acquireExchange(now: now)
        exchange.begin(head, like: self, now: now)
        exchange.ensureExtras().responseObserver = observer
        if let timeout = self.routeSettings?.requestTimeout { RequestTimer.start(for: exchange, timeout: timeout) }
        exchange.dispatch(to: pool, now: now)
        return true
    }
}
