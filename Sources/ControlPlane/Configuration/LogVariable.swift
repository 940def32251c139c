extension Template {
    /// A header that the access log shows as it was received or sent.
    package struct LoggedHeader: Sendable, Hashable {
        package enum Source: String, Sendable {
            case client = "client_header"
            case backend = "backend_header"
            case response = "response_header"
        }

        package let source: Source
        /// The lowercase header name.
        package let name: String

        init?(variable: Substring) {
            let words: [String] = variable.split(separator: ":", omittingEmptySubsequences: false).map(String.init)
            guard words.count == 2, let source = Source(rawValue: words[0]), NameSyntax.isHTTPToken(words[1]) else {
                return nil
            }
            (self.source, self.name) = (source, words[1].lowercased())
        }
    }

    /// Template variables available only in the access log.
    ///
    /// Each is also a JSON log field, except `request`, `time_clf`, `body_bytes_out` and the durations in seconds.
    package enum LogVariable: String, Sendable, CaseIterable {
        /// The arrival time of the request, in RFC 3339 format.
        case time
        case listener
        /// The client's IP address, the same value as the `client_ip` variable.
        case client
        case method
        /// The request target as received.
        case target
        /// The client's protocol, such as `HTTP/1.1`, `HTTP/2` or `tcp`.
        case `protocol`
        case userAgent = "user_agent"
        /// The `Referer` header.
        case referer
        /// The negotiated TLS version, such as `TLSv1.3`.
        case tlsVersion = "tls_version"
        /// The SNI name, on a TCP listener.
        case serverName = "server_name"
        /// The authenticated user.
        case user
        case status
        case grpcStatus = "grpc_status"
        /// The 1-based position of the matched route in its listener.
        case route
        case pool
        case backend
        /// How the response cache handled the request, such as `hit` or `miss`.
        case cache
        /// Why the response cache did not store the response.
        case cacheDetail = "cache_detail"
        /// The RFC 9209 proxy error type.
        case error
        /// Why the proxy generated the response itself or aborted the request.
        case reason
        /// The protocol violation for which a backend response was rejected.
        case cause
        /// The backends whose attempts failed for this request, each with the failure reason.
        case failedAttempts = "failed_attempts"
        /// The number of backend attempts that failed before the last one.
        case retries
        /// The trace that the request belongs to.
        case traceID = "trace_id"
        /// The ID of this node's span.
        case spanID = "span_id"
        /// The size of the request body in bytes.
        case bytesIn = "bytes_in"
        /// Bytes of the response, including its head.
        case bytesOut = "bytes_out"
        /// Bytes of the response after its head.
        case bodyBytesOut = "body_bytes_out"
        case datagramsIn = "datagrams_in"
        case datagramsOut = "datagrams_out"
        /// Milliseconds from the start of the request until it was sent to the backend.
        case sentTime = "sent_ms"
        /// Milliseconds from the start of the request until the backend began to respond.
        case responseStartTime = "answered_ms"
        /// Milliseconds until there was a connection to the backend.
        case connectedTime = "connected_ms"
        /// The total duration of the request and its response, in milliseconds.
        case totalTime = "total_ms"
        /// Seconds from the start of the request until it was sent to the backend.
        case sentSeconds = "sent_s"
        /// Seconds from the start of the request until the backend began to respond.
        case responseStartSeconds = "answered_s"
        /// The total duration of the request and its response, in seconds.
        case totalSeconds = "total_s"
        case request
        /// The time in Common Log Format.
        case commonLogTime = "time_clf"
    }
}
