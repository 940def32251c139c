import ApusConfiguration
import Backends
import Base
import EventLoops
import HTTPWire
import NIOCore
import Routing
import Tracing

/// Creates a tracing span for each request, following OpenTelemetry's HTTP conventions.
///
/// The span is a child of the client's span and the parent of the backend's.
enum ExchangeTracing {
    // MARK: Starting a span

    /// Begins the span of a request whose head was just parsed.
    static func beginSpan(
        for exchange: Exchange,
        headBytes: UnsafeRawBufferPointer,
        settings: TraceSettings
    ) -> SpanRecord {
        let (request, worker) = (exchange.requestView(headBytes), exchange.worker)
        let parent = settings.continuesIncomingTraces ? self.parentContext(of: request) : nil
        let context = settings.sampler.makeContext(
            parent: parent,
            forcedSampling: settings.forcedSamplingDecision(of: request),
            randomIDs: (worker.random.next(), worker.random.next(), worker.random.next())
        )
        var span = SpanRecord(context, parent: parent, state: parent == nil ? nil : self.traceState(of: request))
        if span.isRecording {
            RequestHeadEdit.withRedactedHead(headBytes, of: exchange) {
                self.addRequestAttributes(exchange.requestView($0), of: exchange, in: &span)
            }
        }
        return span
    }

    /// Returns the parent from `traceparent`, or nil if the header is missing or repeated.
    private static func parentContext(of request: RequestView) -> TraceContext? {
        let parser = request.parser
        var found: HeaderField?
        for index in 0..<parser.headerCount where parser.header(index).knownHeader == .traceParent {
            guard found == nil else { return nil }
            found = parser.header(index)
        }
        return found.flatMap { TraceContext($0.value.slice(of: request.headBytes)) }
    }

    /// Returns the first `tracestate` value, or nil if the header is missing or invalid.
    private static func traceState(of request: RequestView) -> UnsafeRawBufferPointer? {
        let parser = request.parser
        var state = TraceStateValidator()
        var first: UnsafeRawBufferPointer?
        for index in 0..<parser.headerCount where parser.header(index).knownHeader == .traceState {
            let value = parser.header(index).value.slice(of: request.headBytes)
            state.addHeaderValue(value)
            first = first ?? value
        }
        return state.isValid ? first : nil
    }

    private static func addRequestAttributes(_ request: RequestView, of exchange: Exchange, in span: inout SpanRecord) {
        let (head, bytes) = (request.parser.request, request.headBytes)
        span.addAttribute("http.request.method", exchange.method.openTelemetryName)
        if exchange.method == .other {
            span.addAttribute("http.request.method_original", head.methodName.slice(of: bytes))
        }
        span.addAttribute("url.scheme", request.client.scheme)
        span.addAttribute("url.path", URLRedactor().redacted(request.path))
        if head.hasQuery {
            var query: [UInt8] = []
            URLRedactor().forEachRedactedSlice(ofQuery: head.query.slice(of: bytes)) { query += $0 }
            query.withUnsafeBytes { span.addAttribute("url.query", $0) }
        }
        if !head.host.isEmpty {
            span.addAttribute("server.address", head.host.slice(of: bytes))
            if let port = Int(request.requestedPort) { span.addAttribute("server.port", port) }
        }
        span.addAttribute("network.protocol.version", "\(exchange.version.number)")
        span.addAttribute("client.address", exchange.connection.clientAddressString)
        if let agent = request.header("user-agent") { span.addAttribute("user_agent.original", agent) }
        span.addAttribute("apus.listener", exchange.connection.listener.name)
    }

    // MARK: During the exchange

    /// Adds the route's attributes, or drops the span if the route disables tracing.
    static func applyRouteTracing(to exchange: Exchange, routePosition: RouteTablePosition) {
        // The lookup can fail, because a `forward_auth` subrequest uses a synthetic route that is not among the
        // listener's.
        guard let route = exchange.snapshot.settings.routes.tracingInfo(at: routePosition) else { return }
        guard route.isTraced else {
            exchange.span = nil
            return
        }
        guard var span = exchange.span.take() else { return }
        if span.isRecording {
            span.routePathPatterns = route.path?.httpRouteAttribute ?? ""
            if !span.routePathPatterns.isEmpty { span.addAttribute("http.route", span.routePathPatterns) }
            // Use the route's 1-based position in the listener, as the metrics do.
            span.addAttribute("apus.route", "\(route.number)")
        }
        exchange.span = span
    }

    /// Calls `write` with a request rewrite whose `traceparent` makes this span the parent of the backend's span.
    static func withTraceparent(
        of span: SpanRecord,
        addedTo rewrite: RequestHeadRewriteOptions,
        _ write: (RequestHeadRewriteOptions) -> Void
    ) {
        span.context.withHeaderValue { text in
            var rewrite = rewrite
            rewrite.traceParent = text
            rewrite.dropsTraceState = !span.keepsTraceState
            write(rewrite)
        }
    }

    /// Adds an event for a retry or a hedged attempt to the request's tracing span.
    static func recordRetry(
        _ failure: BackendFailure,
        of backend: PerLoopBackendState,
        in exchange: Exchange,
        isHedge: Bool
    ) {
        guard var span = exchange.span.take() else { return }
        if span.isRecording {
            span.add(
                event: isHedge ? "hedge" : "retry",
                at: WallClock.unixNanoseconds,
                [("apus.backend", backend.shared.name), ("apus.reason", failure.message)]
            )
        }
        exchange.span = span
    }

    // MARK: Ending a span

    /// Ends the request's tracing span and returns its trace context, or nil if there is no span.
    static func finishSpan(_ exchange: Exchange, _ reason: LocalResponseReason?) -> TraceContext? {
        guard var span = exchange.span.take() else { return nil }
        if span.isRecording { self.end(&span, of: exchange, reason) }
        return span.context
    }

    /// Ends an upgrade request's span when the tunnel opens, since the tunnel may last for days.
    static func tunnelOpened(for exchange: Exchange) {
        guard var span = exchange.span.take() else { return }
        if span.isRecording { self.end(&span, of: exchange, nil) }
        exchange.span = span
    }

    private static func end(_ span: inout SpanRecord, of exchange: Exchange, _ reason: LocalResponseReason?) {
        let status = exchange.stats.status
        if status != 0 { span.addAttribute("http.response.status_code", status) }
        if let pool = exchange.pool { span.addAttribute("apus.pool", pool.settings.name) }
        if let backend = exchange.backend { span.addAttribute("apus.backend", backend.shared.name) }
        if let reason { span.addAttribute("apus.reason", reason.name) }
        var error = reason.flatMap { $0.marksSpanAsFailed ? "\($0.name)" : nil } ?? (status >= 500 ? "\(status)" : nil)
        if let stream = exchange.connection.stream, stream.isGRPC {
            span.addAttribute("rpc.system", "grpc")
            if let status = stream.grpcStatus {
                span.addAttribute("rpc.grpc.status_code", status)
                error = error ?? GRPCStatus.serverErrorName(status).map { "\($0)" }
            }
        }
        if let error { span.addAttribute("error.type", error) }
        let worker = exchange.worker
        let (now, time) = (worker.now, WallClock.unixNanoseconds)
        worker.spanBuffer.add { batch in
            span.end(
                httpMethod: exchange.method.spanName,
                times: (time &- (now &- exchange.stats.startedAt), time),
                hasFailed: error != nil,
                into: &batch
            )
        }
    }
}

extension LocalResponseReason {
    /// Whether the span is marked as failed: a 5xx, or an incomplete response whichever side caused it.
    fileprivate var marksSpanAsFailed: Bool { self.status == 0 || self.status >= 500 }
}

extension HTTPWire.Method {
    /// The OpenTelemetry method name, which is `_OTHER` for nonstandard methods.
    fileprivate var openTelemetryName: StaticString { self == .other ? "_OTHER" : self.spanName }

    fileprivate var spanName: StaticString {
        switch self {
        case .get: "GET"
        case .head: "HEAD"
        case .post: "POST"
        case .put: "PUT"
        case .delete: "DELETE"
        case .options: "OPTIONS"
        case .trace: "TRACE"
        case .patch: "PATCH"
        case .connect: "CONNECT"
        case .other: "HTTP"
        }
    }
}

extension ByteBuffer {
    /// Appends the trace and span IDs to a JSON access log line.
    mutating func writeTraceLogFields(_ trace: TraceContext) {
        self.writeStaticString(",\"trace_id\":\"")
        self.writeString(trace.traceIDHex)
        self.writeStaticString("\",\"span_id\":\"")
        self.writeString(trace.spanIDHex)
        self.writeStaticString("\"")
    }
}
