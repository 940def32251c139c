extension Template {
    /// Values that only a line of the access log can have; all but the last five are fields of the JSON line under the same name.
    package enum LogValue: String, Sendable, CaseIterable {
        /// When the request came, as RFC 3339 has it.
        case time
        case listener
        /// The client's address, as `client_ip`.
        case client
        case method
        /// What was asked, as it was sent.
        case target
        /// `HTTP/1.1`, `HTTP/2`, `tcp`, ...
        case `protocol`
        case userAgent = "user_agent"
        /// The page that led the client here (the field `Referer`).
        case referer
        /// `TLSv1.3`, ...
        case tlsVersion = "tls_version"
        /// The name that a client of a tcp listener asks for by TLS.
        case serverName = "server_name"
        /// Who the client has proven to be.
        case user
        case status
        case grpcStatus = "grpc_status"
        case pool
        case backend
        /// The kind of failure by RFC 9209.
        case error
        /// Why the node answered by itself, or ended the exchange.
        case reason
        /// The rule that a refused answer broke.
        case cause
        /// Backends that failed before, each with its reason.
        case failedAttempts = "failed_attempts"
        /// Attempts that failed before the last one.
        case retries
        /// The trace that the request belongs to.
        case traceID = "trace_id"
        /// The node's own span in it.
        case spanID = "span_id"
        /// Bytes of the request's body.
        case bytesIn = "bytes_in"
        /// Bytes of the answer, its head included.
        case bytesOut = "bytes_out"
        case datagramsIn = "datagrams_in"
        case datagramsOut = "datagrams_out"
        /// Milliseconds until the request was sent to the backend.
        case sentTime = "sent_ms"
        /// Milliseconds until the backend began to answer.
        case answeredTime = "answered_ms"
        /// Milliseconds until there was a connection to the backend.
        case connectedTime = "connected_ms"
        /// Milliseconds until all was over.
        case totalTime = "total_ms"
        /// ``sentTime`` in seconds.
        case sentSeconds = "sent_s"
        /// ``answeredTime`` in seconds.
        case answeredSeconds = "answered_s"
        /// ``totalTime`` in seconds.
        case totalSeconds = "total_s"
        case request
        /// The time as the Common Log Format has it.
        case commonTime = "time_clf"
    }
}
