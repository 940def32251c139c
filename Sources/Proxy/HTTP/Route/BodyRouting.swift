import HTTPWire
import NIOCore
import Routing

/// Routing by request body, which is buffered until it is complete or exceeds the inspection limit.
enum BodyRouting {
    /// Suspends a request whose route depends on its body.
    static func hold(_ exchange: Exchange, _ raw: UnsafeRawBufferPointer, _ search: RoutingContext) -> RequestDestination {
        let listener = exchange.connection.listener
        let parser = exchange.parser
        var held = RoutingBodyInspector(
            head: ByteBuffer(bytes: UnsafeRawBufferPointer(rebasing: raw[..<parser.headLength])),
            headLimits: listener.settings.headLimits,
            framing: parser.request.framing,
            limit: listener.settings.router.bodyLimit,
            routingCost: exchange.worker.scanBudget.used
        )
        held.postponed = search.postponed
        held.answersExpect = parser.request.expectsContinue
        exchange.useExtras().pause = .route(held)
        exchange.worker.heldBytes += held.heldBytes
        return .later
    }

    /// Inspects the body received so far.
    ///
    /// Returns false if more is needed or the exchange has ended.
    ///
    /// One deadline covers the whole body, because buffering it costs memory.
    static func lookAtBody(of exchange: Exchange) -> Bool {
        guard let extras = exchange.extras, var held = extras.takeHeldBody(),
            let waiting = exchange.connection.input.bytes
        else { return false }
        let worker = exchange.worker
        let before = held.heldBytes
        let progress = held.look(at: waiting)
        worker.heldBytes += held.heldBytes - before
        extras.pause = .route(held)
        switch progress {
        case .needsMore:
            if !worker.mayHold { exchange.answer(.resourcesExhausted, now: worker.now) }
            return false
        case .failed:
            exchange.answer(.malformedBody, now: worker.now)
            return false
        case .complete, .tooLong:
            self.route(exchange, by: held, isWhole: progress == .complete, now: worker.now)
            return true
        }
    }

    /// Releases the memory charged for an inspected body once it has been forwarded.
    static func forgetBody(_ extras: ExchangeExtras, of worker: Worker) {
        worker.heldBytes -= extras.waitingBytes
        extras.waitingBytes = 0
    }

    private static func route(_ exchange: Exchange, by held: RoutingBodyInspector, isWhole: Bool, now: UInt64) {
        // The body stays in the connection's input until a backend takes it.
        let waiting = held.scannedBytes
        exchange.extras?.pause = nil
        exchange.extras?.waitingBytes = waiting
        exchange.worker.heldBytes -= held.heldBytes - waiting
        let destination = held.head.withUnsafeReadableBytes { raw -> RequestDestination? in
            guard case .complete = exchange.parser.parseRequest(raw, limits: held.headLimits) else { return nil }
            return held.payload.withUnsafeReadableBytes { payload in
                let body = isWhole ? RequestBodyView.whole(payload) : .unusable
                return exchange.findRoute(
                    raw,
                    RoutingContext(body: body, cost: held.routingCost, postponed: held.postponed)
                )
            }
        }
        guard let destination else {
            exchange.answer(.internalError, now: now)
            return
        }
        if exchange.pool == nil, exchange.route == nil { exchange.skipWholeBody() }
        exchange.start(destination, now: now)
    }
}
