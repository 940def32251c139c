import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Routes requests by their body, which is buffered until it is complete or its rest cannot change the route.
enum RequestBodyBasedRouting {
    /// The maximum bytes that wait in the client connection's input before the body becomes a ``SpooledBody``.
    private static let maxBytesInInput: Int = 1 << 20

    /// Suspends a request whose route depends on its body.
    static func suspend(_ exchange: Exchange, _ rawHead: UnsafeRawBufferPointer) -> RequestDestination {
        if let extras = exchange.extras, extras.isBodyInspected {
            extras.errorDetail = InvalidResponseError("match.body exceeded its work limit for this body")
            return .rejection(RequestRejection(.bodyTooLarge))
        }
        let parser = exchange.parser
        var inspector = RoutingBodyInspector(
            head: ByteBuffer(bytes: UnsafeRawBufferPointer(rebasing: rawHead[..<parser.headLength])),
            framing: parser.request.framing,
            maxPayloadBytes: min(exchange.snapshot.settings.router.maxInspectedBodySize, Exchange.guaranteedBodyBytes),
            spentMatchBudget: exchange.worker.routeMatchBudget.usedNanoseconds
        )
        inspector.handlesExpectContinue = parser.request.expectsContinue
        exchange.ensureExtras().suspensionReason = .route(inspector)
        exchange.updateRequestBufferCharge()
        return .suspended
    }

    /// Scans the request body received so far in order to choose a route.
    ///
    /// Returns false if more is needed or the exchange has ended. Only a large body extends the timeout with new data.
    static func tryRouteByReceivedBody(of exchange: Exchange) -> Bool {
        if let body = exchange.extras?.spooledBody { return self.continueSpooling(body, of: exchange, skipping: 0) }
        guard let waiting = exchange.connection.input.unprocessedBytes,
            let (inspector, progress) = self.scanBody(waiting, of: exchange)
        else { return false }
        let now = exchange.worker.now
        switch progress {
        case .needsMore where inspector.largeBodyScan == nil: break
        case .needsMore, .tooLong:
            if exchange.requestBodyReader.remainingContentLength ?? inspector.payloadBytes > self.maxSize(for: exchange)
            {
                exchange.respond(.bodyTooLarge, now: now)
            } else if inspector.scannedBytes > self.maxBytesInInput
                || !exchange.mayBuffer(bodyBytes: inspector.scannedBytes, isOptional: true)
            {
                var moved = inspector
                moved.forgetInput()
                exchange.extras?.suspensionReason = .route(moved)
                let body = SpooledBody.begin(for: exchange)
                return self.continueSpooling(body, of: exchange, skipping: Int(inspector.payloadBytes))
            } else {
                _ = RequestBuffering.awaitMore(of: exchange, receivedBytes: inspector.payloadBytes, now: now)
            }
        case .failed: exchange.respond(.malformedBody, now: now)
        case .complete:
            self.route(exchange, using: inspector, now: now)
            return true
        }
        return false
    }

    /// The size of the largest body that any route accepts.
    private static func maxSize(for exchange: Exchange) -> UInt64 {
        max(exchange.maxBodySize, exchange.snapshot.settings.router.maxRouteBodySize)
    }

    /// Spools and scans the input, except for payload that was scanned before, and routes a complete request.
    private static func continueSpooling(_ body: SpooledBody, of exchange: Exchange, skipping scanned: Int) -> Bool {
        guard case .route(let inspector)? = exchange.extras?.suspensionReason, let scan = inspector.largeBodyScan else {
            return false
        }
        // An ordinary regex search holds a few reads, which must be possible however short memory is.
        guard exchange.mayBuffer(bodyBytes: scan.capturedBytes / 4) else {
            exchange.respond(.resourcesExhausted, now: exchange.worker.now)
            return false
        }
        var skipped: Int = scanned
        let isComplete: Bool = body.receive(maxLength: self.maxSize(for: exchange)) { chunk in
            chunk.withUnsafeReadableBytes { scan.scan(UnsafeRawBufferPointer(rebasing: $0.dropFirst(skipped))) }
            skipped -= min(skipped, chunk.readableBytes)
        }
        scan.update(isComplete: isComplete)
        if isComplete { self.route(exchange, using: inspector, now: exchange.worker.now) }
        return isComplete
    }

    /// Passes all body bytes received so far to the exchange's inspector; returns nil if it has none.
    static func scanBody(_ receivedBytes: ByteBuffer, of exchange: Exchange) -> (
        RoutingBodyInspector, RoutingBodyInspector.Progress
    )? {
        guard let extras = exchange.extras, var inspector = extras.takeBodyInspector() else { return nil }
        var progress = inspector.scan(input: receivedBytes)
        if progress == .tooLong {
            inspector.beginLargeBodyScan(self.makeScan(for: exchange, head: inspector.head))
            progress = inspector.scan(input: receivedBytes)
        }
        extras.suspensionReason = .route(inspector)
        exchange.updateRequestBufferCharge()
        return (inspector, progress)
    }

    /// Returns a scan for the body conditions that the request can reach.
    private static func makeScan(for exchange: Exchange, head: ByteBuffer) -> BodyScan {
        let (settings, budget) = (exchange.snapshot.settings, exchange.worker.routeMatchBudget)
        let scan: BodyScan = BodyScan(budget: budget)
        head.withUnsafeReadableBytes { raw in
            // Parsing cannot fail: the head was already parsed with the same limits.
            _ = exchange.parser.parseRequest(raw, limits: settings.limitsAndTimeouts.headLimits)
            budget.reset()
            let request: RequestView = exchange.requestView(raw)
            _ = RouteFinder.findRoute(for: request, body: .scanned(scan), using: settings.router, budget: budget)
        }
        return scan
    }

    /// Routes a request that was waiting for its body.
    ///
    /// Returns nil if its saved head cannot be parsed.
    static func destination(of exchange: Exchange, using inspector: RoutingBodyInspector) -> RequestDestination? {
        // The scanned body bytes stay in the client connection's input buffer until they are forwarded, so they still
        // count as buffered.
        exchange.extras?.suspensionReason = nil
        exchange.extras?.bufferedBodyBytes = inspector.scannedBytes
        exchange.extras?.isBodyInspected = true
        exchange.updateRequestBufferCharge()
        let limits: HeadLimits = exchange.snapshot.settings.limitsAndTimeouts.headLimits
        return inspector.head.withUnsafeReadableBytes { raw -> RequestDestination? in
            guard case .complete = exchange.parser.parseRequest(raw, limits: limits) else { return nil }
            return inspector.decodedBody.withUnsafeReadableBytes { payload in
                let context = RoutingContext(
                    body: inspector.view(of: payload),
                    routeMatchingCPUNanoseconds: inspector.routeMatchingCPUNanoseconds
                )
                return RequestPipeline(exchange, raw).findRoute(context)
            }
        }
    }

    private static func route(_ exchange: Exchange, using inspector: RoutingBodyInspector, now: UInt64) {
        guard let destination = self.destination(of: exchange, using: inspector) else {
            exchange.respond(.internalError, now: now)
            return
        }
        // A request that a filter has suspended has no pool yet, but still needs its body.
        if exchange.pool == nil, exchange.routeSettings == nil, exchange.extras?.suspensionReason == nil {
            exchange.discardBodyIfComplete()
        }
        exchange.start(destination, now: now)
    }
}
