import Backends
import EventLoops
import HTTPWire
import NIOCore
import Routing

/// Accessors for the settings that apply to an exchange, resolved from its listener, route and pool.
extension Exchange {
    /// Returns a view of the just-parsed request for route conditions, hash keys and limits.
    func requestView(_ rawHead: UnsafeRawBufferPointer) -> RequestView {
        let (connection, snapshot): (ClientConnection, ListenerSnapshot) = (self.connection, self.snapshot)
        return RequestView(
            self.parser,
            rawHead,
            client: connection.client,
            identity: connection.clientTLS,
            trustedProxies: connection.client.trustedHeaders.contains(.xForwardedFor)
                ? snapshot.settings.peerPolicy.trustedProxies : nil,
            maps: snapshot.mapEvaluator,
            identityHeaders: self.identity.headers ?? snapshot.identityHeaders,
            environment: self
        )
    }

    /// The headers that carry the user's identity to the backend, or nil if the listener has none.
    var identityHeaders: IdentityHeaders? { self.identity.headers ?? self.snapshot.identityHeaders }

    /// The route's response rules, or the listener's if there is no route.
    var responsePolicy: CompiledResponseSettings? {
        if let route = self.routeSettings { return route.responseSettings }
        return self.snapshot.settings.responsePolicy
    }

    /// The route's changes to the request, with its variables filled in.
    var requestChanges: UpstreamRequestChanges? {
        self.extras?.renderedTemplates?.requestChanges ?? self.routeSettings?.requestChanges
    }

    var maxBodySize: UInt64 {
        self.routeSettings?.maxBodySize ?? self.snapshot.settings.limitsAndTimeouts.maxBodySize
    }

    /// Whether the request's `Content-Length`, or a body that was spooled for routing, exceeds the limit.
    var declaresTooLargeBody: Bool {
        self.requestBodyReader.remainingContentLength ?? self.requestBodyReader.payloadBytes > self.maxBodySize
    }

    /// Whether the request has a body that no backend has received yet.
    var hasUnsentBody: Bool { !self.requestBodyReader.isComplete || self.extras?.spooledBody?.sender.wasSent == false }

    func trailerRules(keepsTrailersSeparate: Bool) -> TrailerRules {
        var rules: TrailerRules = TrailerRules()
        rules.limits = self.snapshot.settings.limitsAndTimeouts.headLimits
        rules.receiverKeepsTrailersSeparate = keepsTrailersSeparate
        return rules
    }

    func idleTimeout(in pool: PerLoopPoolState) -> UInt64 {
        self.routeSettings?.idleTimeout ?? pool.settings.idleTimeout
    }

    func tunnelTimeout(in pool: PerLoopPoolState) -> UInt64 {
        self.routeSettings?.tunnelTimeout ?? pool.settings.tunnelTimeout
    }

    /// The timeout between request body reads, in nanoseconds.
    var bodyReadTimeout: UInt64 {
        // gRPC streams may be idle for a long time in either direction.
        if self.connection.stream?.isGRPC == true, let pool = self.pool {
            return self.idleTimeout(in: pool)
        }
        return self.routeSettings?.bodyTimeout ?? self.snapshot.settings.limitsAndTimeouts.bodyReadTimeout
    }

    /// Counts a new request and resets the state of the previous one.
    func countRequestAndResetState(now: UInt64) {
        self.worker.inFlightCount += 1
        self.stats.begin(now: now)
        self.backend = nil
        self.pickContext.triedBackends = TriedBackends()
        self.needsNewUpstreamConnection = false
        self.altSvcPort = 0
    }

    /// A hash of the client and path, which lets passive health checks distinguish one repeated failing request from
    /// many different ones.
    var clientAndPathHash: UInt64 {
        RequestFingerprint.make(clientAddress: self.connection.client.address, requestHead: self.requestHead)
    }

    /// Sets the exchange's pool.
    ///
    /// It is usually unchanged, and skipping the assignment avoids reference counting.
    func usePool(_ pool: PerLoopPoolState) {
        if self.pool !== pool { self.pool = pool }
    }

    /// Records when the request, or its last body byte, was sent to the backend.
    func recordRequestSent(now: UInt64) {
        self.stats.requestSentAt = now
        self.attempt?.requestSentAt = now
    }

    /// The current attempt's backend connection, if any.
    var upstream: UpstreamConnection? {
        get { self.attempt?.connection }
        set { self.attempt?.connection = newValue }
    }

    func isInFlight(at backend: SharedBackendState) -> Bool { self.attempt != nil && self.backend?.shared === backend }

    /// Whether part of a response head has arrived.
    var hasPartialResponse: Bool { self.attempt?.unparsedBytes != nil }

    /// Records the timeout that ends the exchange, where the reason alone would suggest another setting.
    func recordTimeout(_ setting: String) {
        self.ensureExtras().errorDetail = InvalidResponseError("exceeded \(setting)")
    }

    func ensureExtras() -> ExchangeExtras {
        if let extras = self.extras { return extras }
        let extras = ExchangeExtras()
        self.extras = extras
        return extras
    }
}
