import ApusConfiguration
import Backends
import Base
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// The interface through which a filter reads and modifies its request.
///
/// A context is valid only during the call that it is passed to.
struct FilterContext {
    private static let trustedSubrequestHeaders: TrustedForwardingHeaders = [
        .standard, .xForwardedHost, .xForwardedPrefix, .others,
    ]

    private let exchange: Exchange

    init(_ exchange: Exchange) { self.exchange = exchange }

    /// The worker that serves the request, which provides the event loop's clock, buffers and caches.
    var worker: Worker { self.exchange.worker }

    /// Returns the request's ``FilterState`` of the given type, which from then on receives the request's events.
    func state<State: FilterState>(_ type: State.Type) -> State { self.exchange.filterStates.activate(type) }

    /// Returns the request's ``FilterState`` of the given type if a filter has already asked for it.
    func activeState<State: FilterState>(_ stateType: State.Type) -> State? {
        self.exchange.filterStates.activeStates.first { type(of: $0) == stateType }.map {
            unsafeDowncast($0, to: State.self)
        }
    }

    // MARK: The client

    var client: EffectiveClientInfo { self.exchange.connection.client }

    /// Whether the connection's PROXY header names no client, as when a downstream load balancer sends a health check.
    var hasProxyProtocolLocalCommand: Bool { self.exchange.connection.proxiedClient?.isProxyProtocolLocal == true }

    /// The request's HTTP/2 or HTTP/3 stream, or nil for HTTP/1.
    var stream: DownstreamStream? { self.exchange.connection.stream }

    /// The PROXY header that describes the client's connection.
    var proxyHeader: ProxyProtocolHeader {
        ProxyProtocolHeader(endpoints: UpstreamProxyProtocol.addresses(of: self.exchange.connection))
    }

    /// Records the authenticated user for logs, templates, later filters and the backend.
    ///
    /// `names` lists all headers in which the route passes user details to the backend, including those for which
    /// `headers` has no value.
    func setIdentity(
        user: String,
        headers: IdentityHeaderLines,
        allIdentityHeaderNames names: HeaderNameSet,
        of request: RequestView
    ) {
        let exchange = self.exchange
        exchange.identity.userName = user
        if !names.isEmpty {
            exchange.identity.headers = IdentityHeaders(exchange.identityHeaders, adding: names, headers)
        }
        if exchange.identity.headers != nil { exchange.matchedRoute?.renderTemplates(for: exchange, request.headBytes) }
    }

    // MARK: The request

    /// When the request's head was complete, in monotonic nanoseconds.
    var receivedAt: UInt64 { self.exchange.stats.startedAt }

    var method: HTTPWire.Method { self.exchange.method }

    var hasUnreadBody: Bool { self.exchange.hasUnsentBody }

    /// The number of body bytes still to be forwarded, or nil if it is unknown.
    var remainingContentLength: UInt64? { self.exchange.requestBodyReader.remainingContentLength }

    /// Whether the backend is asked to switch protocols.
    var isUpgrade: Bool { Tunnel.isUpgradeRequested(by: self.exchange) }

    /// The route's request modifications, with template variables expanded.
    var requestChanges: UpstreamRequestChanges? { self.exchange.requestChanges }

    var router: Router { self.exchange.snapshot.settings.router }

    /// Whether any route of the listener authenticates or denies requests.
    var hasProtectedRoutes: Bool { self.router.hasProtections }

    /// Whether the route's rewrite has no valid result, so that the request gets 400 after the filters.
    var hasInvalidRewrite: Bool { self.exchange.extras?.renderedTemplates?.isRejected == true }

    /// The name of the pool that serves the request, once one is chosen.
    var poolName: String? { self.exchange.pool?.settings.name }

    /// Returns the pool at `index` in the configuration that routed the request.
    func pool(at index: Int) -> PerLoopPoolState { self.exchange.snapshot.pool(at: index) }

    func observeRequestBody(with observer: any RequestBodyObserver) {
        self.exchange.ensureExtras().requestBodyObservers.append(observer)
    }

    /// Sends an internal subrequest, such as an auth check, to the pool that `router` selects.
    ///
    /// `completion` receives the response, or nil if it is missing or too large.
    func sendSubrequest(_ head: ByteBuffer, through router: Router, completion: @escaping (ByteBuffer?) -> Void) {
        let client = self.exchange.connection
        SubrequestConnection.send(
            head,
            for: client,
            through: self.exchange.snapshot.subrequestListener(for: router),
            trustedHeaders: Self.trustedSubrequestHeaders,
            completion: completion
        )
    }

    // MARK: The pool

    /// The pool that serves the request, once one is chosen.
    var pool: PerLoopPoolState? { self.exchange.pool }

    /// The address of the most recently tried backend.
    var backendEndpoint: Endpoint? { self.exchange.backend?.shared.endpoint }

    /// Whether the backend may know the user by the connection, as with NTLM.
    var usesConnectionAuth: Bool { self.exchange.usesConnectionAuth }

    /// Whether a request or response head has the pool's `sticky.app_header`, which acts like a cookie.
    func hasSessionHeader(_ head: UnsafeRawBufferPointer) -> Bool {
        self.exchange.pool?.backendList.stickyTable?.hasHeader(in: head) == true
    }

    /// The head that the backend receives, from ``FilterState/onDispatch(_:)`` until the response starts.
    var upstreamHead: ByteBuffer? {
        get { self.exchange.requestHead }
        nonmutating set { self.exchange.requestHead = newValue }
    }

    /// Lets an active state decide whether the request enters its pool; only one state per request may do so.
    func interceptDispatch(with state: FilterState) { self.exchange.filterStates.dispatcher = state }

    /// Holds the request back, for ``DispatchResult/suspended``.
    func suspendDispatch() -> SuspendedDispatch { SuspendedDispatch(self.exchange) }

    /// Sends a prepared GET to the request's pool for an observer alone; false if it cannot start now.
    func sendInBackground(_ head: ByteBuffer, for observer: any ResponseObserver) -> Bool {
        self.exchange.sendInBackground(head, for: observer)
    }

    // MARK: The response

    /// Sets the request's only observer of the backend's response.
    func observeResponse(with observer: any ResponseObserver) {
        self.exchange.ensureExtras().responseObserver = observer
    }

    /// Sets who sends the file that the backend may name in `X-Accel-Redirect`.
    func sendNamedFiles(with sender: any FileSender) { self.exchange.ensureExtras().fileSender = sender }

    var logFields: FilterLogFields {
        get { self.exchange.stats.filterFields }
        nonmutating set { self.exchange.stats.filterFields = newValue }
    }

    /// Adds header changes that apply to the request's response, whether it comes from a backend or from Apus.
    func changeResponseHeaders(_ changes: HeaderEdits) {
        self.exchange.ensureExtras().responseHeaderChanges.append(changes)
    }

    /// Sets the detail that the access log shows for a rejected request.
    func setErrorDetail(_ detail: String) {
        self.exchange.ensureExtras().errorDetail = InvalidResponseError(detail)
    }
}
