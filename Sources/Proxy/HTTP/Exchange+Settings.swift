import Backends
import HTTPWire
import NIOCore
import Routing

/// The settings that an exchange has from its listener, its route and its pool, and small helpers.
extension Exchange {
    /// The request whose head was just parsed, as conditions, hash keys and limits look at it.
    func view(_ raw: UnsafeRawBufferPointer) -> RequestView {
        let connection = self.connection
        return RequestView(
            self.parser,
            raw,
            client: connection.client,
            identity: connection.clientTLS,
            proxies: connection.client.trust.isEmpty ? nil : connection.listener.settings.trustedProxies,
            maps: connection.listener.maps,
            proven: self.proven
        )
    }

    /// The fields that say who the client is; nil where its listener has none.
    var proven: ProvenFields? { self.identity.fields ?? self.connection.listener.proven }

    /// Bytes of the request's body at most.
    var bodySizeMax: UInt64 { self.route?.bodySizeMax ?? self.connection.listener.settings.bodySizeMax }

    /// How long the client may take for the next part of its body, in nanoseconds.
    var bodyTimeout: UInt64 {
        // Calls of gRPC may be silent for long, in either direction.
        if self.connection.stream?.isCall == true, let pool = self.pool {
            return self.route?.idleTimeout ?? pool.settings.idleTimeout
        }
        return self.route?.bodyTimeout ?? self.connection.listener.settings.bodyTimeout
    }

    /// Counts a request that has come, and forgets the one before.
    func count(now: UInt64) {
        self.worker.exchangeCount += 1
        self.record.begin(now: now)
        self.backend = nil
        self.tried = TriedBackends()
        self.isFreshRequired = false
        self.coding = nil
        self.alternativePort = 0
    }

    /// A hash of the exchange's client and path, by which passive health tells failures of one request from those of several.
    var requestMark: UInt64 { RequestMark.make(client: self.connection.client.address, head: self.requestHead) }

    /// Sets the exchange's pool.
    ///
    /// Mostly it is the one before, and not assigning that again saves counting references.
    func usePool(_ pool: LoopPool) {
        if self.pool !== pool { self.pool = pool.latest }
    }

    /// Notes that the request, or the last of it, goes to the backend.
    func noteSent(now: UInt64) {
        self.record.sent = now
        self.attempt?.sent = now
    }

    /// The connection to the backend; nil where there is none.
    var upstream: UpstreamHandler? {
        get { self.attempt?.connection }
        set { self.attempt?.connection = newValue }
    }

    func isInFlight(at backend: BackendShared) -> Bool { self.attempt != nil && self.backend?.shared === backend }

    /// Whether an incomplete head of an answer has arrived.
    var hasAnswerBegun: Bool { self.attempt?.tail != nil }

    /// Queues bytes for the client.
    func write(_ bytes: ByteBuffer) {
        self.record.bytesOut &+= UInt64(bytes.readableBytes)
        self.connection.enqueue(bytes)
    }

    /// Queues an answer of the node's own.
    func write(_ answer: OwnAnswer) {
        self.record.status = answer.status
        self.write(answer.bytes)
    }

    /// Sends the client the last bytes of an answer.
    func writeLast(_ bytes: ByteBuffer) {
        self.record.bytesOut &+= UInt64(bytes.readableBytes)
        // Where the connection ends behind them, they are sent together with its end.
        if self.machine.closeAfterResponse { self.connection.enqueue(bytes) } else { self.connection.send(bytes) }
    }

    func useExtras() -> ExchangeExtras {
        if let extras = self.extras { return extras }
        let extras = ExchangeExtras()
        self.extras = extras
        return extras
    }
}
