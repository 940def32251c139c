import HTTPWire
import NIOCore
import Routing

/// Routes requests by their body, which is buffered until it is complete or exceeds the inspection limit.
enum RequestBodyBasedRouting {
    /// Suspends a request whose route depends on its body.
    static func suspend(_ exchange: Exchange, _ rawHead: UnsafeRawBufferPointer) -> RequestDestination {
        let parser = exchange.parser
        var inspector = RoutingBodyInspector(
            head: ByteBuffer(bytes: UnsafeRawBufferPointer(rebasing: rawHead[..<parser.headLength])),
            framing: parser.request.framing,
            maxPayloadBytes: exchange.snapshot.settings.router.maxInspectedBodySize,
            spentMatchBudget: exchange.worker.routeMatchBudget.usedNanoseconds
        )
        inspector.handlesExpectContinue = parser.request.expectsContinue
        exchange.ensureExtras().suspensionReason = .route(inspector)
        exchange.updateRequestBufferCharge()
        return .suspended
    }

    /// Scans the request body received so far in order to choose a route.
    ///
    /// Returns false if more is needed or the exchange has ended. New data does not extend the timeout, so a slow
    /// client cannot hold buffer memory for long.
    static func tryRouteByReceivedBody(of exchange: Exchange) -> Bool {
        guard let waiting = exchange.connection.input.unprocessedBytes,
            let (inspector, progress) = self.scanBody(waiting, of: exchange)
        else { return false }
        let worker = exchange.worker
        switch progress {
        case .needsMore:
            if !exchange.mayBuffer(bodyBytes: inspector.scannedBytes) {
                exchange.respond(.resourcesExhausted, now: worker.now)
            }
            return false
        case .failed:
            exchange.respond(.malformedBody, now: worker.now)
            return false
        case .complete, .tooLong:
            self.route(exchange, using: inspector, isBodyComplete: progress == .complete, now: worker.now)
            return true
        }
    }

    /// Passes all body bytes received so far to the exchange's inspector; returns nil if it has none.
    static func scanBody(_ receivedBytes: ByteBuffer, of exchange: Exchange) -> (
        RoutingBodyInspector, RoutingBodyInspector.Progress
    )? {
        guard let extras = exchange.extras, var inspector = extras.takeBodyInspector() else { return nil }
        let progress = inspector.scan(input: receivedBytes)
        extras.suspensionReason = .route(inspector)
        exchange.updateRequestBufferCharge()
        return (inspector, progress)
    }

    /// Routes a request that was waiting for its body.
    ///
    /// Returns nil if its saved head cannot be parsed.
    static func destination(of exchange: Exchange, using inspector: RoutingBodyInspector, isBodyComplete: Bool)
        -> RequestDestination?
    {
        // The scanned body bytes stay in the client connection's input buffer until they are forwarded, so they still
        // count as buffered.
        exchange.extras?.suspensionReason = nil
        exchange.extras?.bufferedBodyBytes = inspector.scannedBytes
        exchange.updateRequestBufferCharge()
        let limits: HeadLimits = exchange.snapshot.settings.limitsAndTimeouts.headLimits
        return inspector.head.withUnsafeReadableBytes { raw -> RequestDestination? in
            guard case .complete = exchange.parser.parseRequest(raw, limits: limits) else { return nil }
            return inspector.decodedBody.withUnsafeReadableBytes { payload in
                let body = isBodyComplete ? RequestBodyView.whole(payload) : .unusable
                let context = RoutingContext(
                    body: body,
                    routeMatchingCPUNanoseconds: inspector.routeMatchingCPUNanoseconds
                )
                return RequestPipeline(exchange, raw).findRoute(context)
            }
        }
    }

    private static func route(
        _ exchange: Exchange,
        using inspector: RoutingBodyInspector,
        isBodyComplete: Bool,
        now: UInt64
    ) {
        guard let destination = self.destination(of: exchange, using: inspector, isBodyComplete: isBodyComplete) else {
            exchange.respond(.internalError, now: now)
            return
        }
        if case .pool = destination, !exchange.mayBuffer(bodyBytes: inspector.scannedBytes) {
            exchange.discardBodyIfComplete()
            return exchange.respond(.resourcesExhausted, now: now)
        }
        if exchange.pool == nil, exchange.routeSettings == nil { exchange.discardBodyIfComplete() }
        exchange.start(destination, now: now)
    }
}
