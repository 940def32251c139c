package import HTTPWire

/// The reason the proxy generates a response itself or aborts a request.
///
/// Each reason has a status and an error type (RFC 9209 section 2.3), reported in `Proxy-Status` and the access log.
package enum LocalResponseReason: UInt8, CaseIterable, Sendable {
    // The following errors are caused by the client.
    case malformedRequest
    case malformedBody
    case headTooLarge
    case targetTooLong
    case bodyTooLarge
    case headTimeout
    case bodyTimeout
    case notImplemented
    case versionNotSupported
    case clientGone
    case clientStalled
    case malformedProxyHeader
    case rateLimited
    case clientLimit
    case unauthorized
    case idleTimeout
    case misdirected
    case notAccepted
    case banned
    // The following errors are caused by the configuration.
    case noRoute
    case proxyLoopDetected
    case authUnavailable
    // The following errors are caused by backends.
    case noBackend
    case queueFull
    case queueTimeout
    case connectionRefused
    case connectionTerminated
    case connectTimeout
    case responseTimeout
    case responseStalled
    case responseIncomplete
    case invalidResponse
    case backendUnreachable
    case tlsProtocolError
    case tlsCertificateError
    case tlsAlertReceived
    case backendDown
    case tunnelIdle
    case backendWithdrawn
    case resetAfterClose
    // The following errors are caused by this Apus node itself.
    case requestLimit
    case overloaded
    case resourcesExhausted
    case shutdown
    case internalError
    case uploadStorage

    /// The response status, or 0 if the client is gone or a response has already started.
    package var status: Int {
        switch self {
        case .malformedRequest, .malformedBody: 400
        case .unauthorized: 401
        case .banned, .notAccepted: 403
        case .noRoute: 404
        case .headTimeout, .bodyTimeout: 408
        case .bodyTooLarge: 413
        case .targetTooLong: 414
        case .misdirected: 421
        case .rateLimited, .clientLimit: 429
        case .headTooLarge: 431
        case .internalError: 500
        case .notImplemented: 501
        case .connectionRefused, .connectionTerminated, .invalidResponse, .responseIncomplete, .backendUnreachable,
            .tlsProtocolError, .tlsCertificateError, .tlsAlertReceived, .proxyLoopDetected:
            502
        case .noBackend, .queueFull, .queueTimeout, .requestLimit, .overloaded, .resourcesExhausted,
            .authUnavailable, .uploadStorage:
            503
        case .connectTimeout, .responseTimeout: 504
        case .versionNotSupported: 505
        case .clientGone, .clientStalled, .malformedProxyHeader, .idleTimeout, .responseStalled, .backendWithdrawn,
            .backendDown, .tunnelIdle, .resetAfterClose, .shutdown:
            0
        }
    }

    package var reasonPhrase: StaticString {
        switch self.status {
        case 400: "Bad Request"
        case 401: "Unauthorized"
        case 403: "Forbidden"
        case 404: "Not Found"
        case 408: "Request Timeout"
        case 413: "Content Too Large"
        case 414: "URI Too Long"
        case 421: "Misdirected Request"
        case 429: "Too Many Requests"
        case 431: "Request Header Fields Too Large"
        case 500: "Internal Server Error"
        case 501: "Not Implemented"
        case 502: "Bad Gateway"
        case 503: "Service Unavailable"
        case 504: "Gateway Timeout"
        default: "HTTP Version Not Supported"
        }
    }

    /// The error type for `Proxy-Status` (RFC 9209 section 2.3).
    package var proxyStatusErrorType: StaticString {
        switch self {
        case .malformedRequest, .malformedBody, .headTooLarge, .targetTooLong, .bodyTooLarge, .headTimeout,
            .bodyTimeout, .notImplemented, .versionNotSupported, .clientGone, .clientStalled, .malformedProxyHeader,
            .misdirected:
            "http_request_error"
        case .rateLimited, .clientLimit, .unauthorized, .notAccepted, .banned: "http_request_denied"
        case .idleTimeout: "connection_read_timeout"
        case .noRoute: "destination_not_found"
        case .proxyLoopDetected: "proxy_loop_detected"
        case .noBackend, .backendDown, .backendWithdrawn, .authUnavailable: "destination_unavailable"
        case .queueFull, .queueTimeout, .requestLimit, .overloaded, .resourcesExhausted, .uploadStorage:
            "connection_limit_reached"
        case .connectionRefused: "connection_refused"
        case .connectionTerminated, .resetAfterClose, .shutdown: "connection_terminated"
        case .connectTimeout: "connection_timeout"
        case .responseTimeout, .responseStalled: "http_response_timeout"
        case .responseIncomplete: "http_response_incomplete"
        case .invalidResponse: "http_protocol_error"
        case .backendUnreachable: "destination_ip_unroutable"
        case .tlsProtocolError: "tls_protocol_error"
        case .tlsCertificateError: "tls_certificate_error"
        case .tlsAlertReceived: "tls_alert_received"
        case .tunnelIdle: "connection_read_timeout"
        case .internalError: "proxy_internal_error"
        }
    }

    /// The Retry-After value in seconds; nil if retrying would not help.
    package var retryAfterSeconds: Int? {
        switch self {
        case .clientLimit, .queueFull, .queueTimeout, .requestLimit, .overloaded, .resourcesExhausted, .uploadStorage: 1
        default: nil
        }
    }

    /// The reason's name in metrics and in the access log.
    package var name: StaticString {
        switch self {
        case .malformedRequest: "malformed_request"
        case .malformedBody: "malformed_body"
        case .headTooLarge: "head_too_large"
        case .targetTooLong: "target_too_long"
        case .bodyTooLarge: "body_too_large"
        case .headTimeout: "head_timeout"
        case .bodyTimeout: "body_timeout"
        case .notImplemented: "not_implemented"
        case .versionNotSupported: "version_not_supported"
        case .clientGone: "client_gone"
        case .clientStalled: "client_stalled"
        case .malformedProxyHeader: "malformed_proxy_header"
        case .rateLimited: "rate_limited"
        case .clientLimit: "client_limit"
        case .unauthorized: "unauthorized"
        case .authUnavailable: "auth_unavailable"
        case .idleTimeout: "idle_timeout"
        case .misdirected: "misdirected_request"
        case .notAccepted: "not_accepted"
        case .banned: "banned"
        case .noRoute: "no_route"
        case .proxyLoopDetected: "proxy_loop_detected"
        case .noBackend: "no_backend"
        case .queueFull: "queue_full"
        case .queueTimeout: "queue_timeout"
        case .connectionRefused: "connection_refused"
        case .connectionTerminated: "connection_terminated"
        case .connectTimeout: "connect_timeout"
        case .responseTimeout: "response_timeout"
        case .responseStalled: "response_stalled"
        case .responseIncomplete: "response_incomplete"
        case .invalidResponse: "invalid_response"
        case .backendUnreachable: "backend_unreachable"
        case .tlsProtocolError: "tls_protocol_error"
        case .tlsCertificateError: "tls_certificate_error"
        case .tlsAlertReceived: "tls_alert_received"
        case .requestLimit: "request_limit"
        case .overloaded: "overloaded"
        case .backendDown: "backend_down"
        case .tunnelIdle: "tunnel_idle"
        case .backendWithdrawn: "backend_withdrawn"
        case .resetAfterClose: "reset_after_close"
        case .resourcesExhausted: "resources_exhausted"
        case .uploadStorage: "upload_storage"
        case .shutdown: "shutdown"
        case .internalError: "internal_error"
        }
    }

    /// The `cause` that logs give for a timeout, unless a more specific one is known; nil for other reasons.
    package var timeoutCause: String? {
        switch self {
        case .headTimeout: "exceeded timeouts.head"
        case .bodyTimeout: "exceeded timeouts.body, or fell below limits.min_rate"
        case .clientStalled: "exceeded timeouts.idle, or fell below limits.min_rate"
        case .idleTimeout, .responseStalled: "exceeded timeouts.idle"
        case .queueTimeout: "exceeded queue.timeout"
        case .connectTimeout: "exceeded timeouts.connect"
        case .responseTimeout: "exceeded timeouts.response"
        case .tunnelIdle: "exceeded timeouts.tunnel"
        default: nil
        }
    }

    /// The gRPC status code.
    ///
    /// Follows Envoy unless another code is clearly better.
    package var grpcStatus: Int {
        switch self {
        // gRPC status DEADLINE_EXCEEDED.
        case .responseTimeout, .headTimeout, .bodyTimeout, .responseStalled: 4
        // gRPC status PERMISSION_DENIED.
        case .banned: 7
        // gRPC status RESOURCE_EXHAUSTED.
        case .headTooLarge, .targetTooLong, .bodyTooLarge, .rateLimited, .clientLimit: 8
        // gRPC status UNIMPLEMENTED.
        case .noRoute, .notImplemented, .versionNotSupported: 12
        // gRPC status INTERNAL.
        case .malformedRequest, .malformedBody, .internalError: 13
        // gRPC status UNAUTHENTICATED.
        case .unauthorized: 16
        // gRPC status UNAVAILABLE.
        default: 14
        }
    }

    /// Whether passive health checks count this as a backend failure.
    package var isBackendFailure: Bool {
        switch self {
        case .connectionRefused, .connectionTerminated, .connectTimeout, .responseTimeout, .responseStalled,
            .responseIncomplete, .invalidResponse, .backendUnreachable, .tlsProtocolError, .tlsCertificateError,
            .tlsAlertReceived:
            true
        default: false
        }
    }

    /// Whether the connection must close because further client bytes cannot be parsed.
    package var closesConnection: Bool {
        switch self {
        case .malformedRequest, .malformedBody, .headTooLarge, .targetTooLong, .bodyTooLarge, .headTimeout,
            .bodyTimeout, .notImplemented, .versionNotSupported, .clientGone, .clientStalled, .malformedProxyHeader,
            .internalError:
            true
        default: false
        }
    }
}

extension LocalResponseReason {
    /// Maps a request parse error to a reason.
    package init(_ error: HeadParseError) {
        switch error.status {
        case 414: self = .targetTooLong
        case 431: self = .headTooLarge
        case 501: self = .notImplemented
        case 505: self = .versionNotSupported
        default: self = .malformedRequest
        }
    }
}
