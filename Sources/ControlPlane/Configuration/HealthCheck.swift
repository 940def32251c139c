package import Base
package import FastCGI

/// The `health_check` of a pool; settings mean the same as in Envoy.
package struct HealthCheck: Sendable, Equatable {
    package var kind: Kind
    /// The port to check; nil, the default, uses the backend's port.
    ///
    /// A different port is treated as a separate server and checked without the pool's TLS and PROXY header.
    package var port: Int?
    /// The time between two checks of a backend, with 10 % jitter.
    ///
    /// Default 5 s.
    package var interval: Duration
    /// The timeout of one check, including connecting.
    ///
    /// Default 1 s.
    package var timeout: Duration
    /// Consecutive successes that make a backend healthy again (the first result after start counts at once).
    ///
    /// Default 1.
    package var healthyThreshold: Int
    /// Consecutive failures that make a backend unhealthy.
    ///
    /// Default 3.
    package var unhealthyThreshold: Int
    /// The TLS settings that only checks use.
    @Boxed package var tls: Pool.TLS?
    /// Whether the check has no `tls` key, so that the pool's settings apply on the backend's traffic port.
    package var inheritsTLS: Bool = true

    /// A destination for checks other than the backend's address.
    package enum Target: Sendable, Equatable {
        case port(Int)
        /// An IP address with a port.
        indirect case address(Endpoint)
    }

    /// One step of a TCP health check.
    package enum Step: Sendable, Equatable {
        case send([UInt8])
        /// Waits for content in the bytes received since the last `send`.
        case expect(Content)
        /// Sends only if the bytes received since the last `send` have the content.
        case sendIf(Content, [UInt8])
    }

    /// Returns the destination of a backend's checks, or nil for the backend's address.
    package func target(for backend: Pool.Backend) -> Target? { backend.checkTarget ?? port.map(Target.port) }

    /// Whether a backend can drain itself by its response to this check.
    package var hasDrainStatuses: Bool {
        if case .http(let request) = kind { !request.drainStatuses.isEmpty } else { false }
    }

    /// The type of health check.
    package enum Kind: Sendable, Equatable {
        /// A TCP health check, which passes if a connection can be opened.
        case tcp
        /// A TCP health check that passes if all of its steps complete.
        case steps([Step])
        /// Sends a datagram and passes if the response contains `expect`; empty accepts any response.
        case udp(send: [UInt8], expect: [UInt8])
        /// Sends an HTTP request and passes if the response meets its expectations.
        case http(Request)
        /// Calls `grpc.health.v1.Health/Check` and passes if the service is serving; an empty name checks the whole
        /// backend.
        case grpc(service: String)
    }

    /// The request of an `http` check and the expected response.
    package struct Request: Sendable, Equatable {
        /// The HTTP method of the health check request; any except CONNECT.
        ///
        /// Default GET.
        package var method = "GET"
        /// The path that the health check requests; default `/`.
        package var path = "/"
        /// The health check's `Host` header; nil, the default, uses the backend's address.
        package var host: String?
        /// Additional headers for the health check request; a User-Agent replaces the default one.
        package var headers: [Route.HeaderLine] = []
        /// The response status codes that count as healthy.
        ///
        /// Default 200.
        package var expectedStatuses = [200...200]
        /// The statuses with which a backend drains itself; they override the expected statuses and body.
        package var drainStatuses: [ClosedRange<Int>] = []
        /// The content that a health check requires in the first 64 KiB of the response body; nil, the default, accepts
        /// any body.
        package var expectedBody: Content?
        /// Whether the path is a script's name whatever the pool lists, as with `type: fastcgi`.
        package var namesScript: Bool = false
        /// The pool's application, if its backends speak FastCGI.
        package var fastCGI: FastCGIApplication?

        package init(path: String = "/", host: String? = nil, expectedStatuses: [ClosedRange<Int>] = [200...200]) {
            self.path = path
            self.host = host
            self.expectedStatuses = expectedStatuses
        }
    }

    /// Content to search for in a response.
    package enum Content: Sendable, Equatable {
        case bytes([UInt8])
        /// A PCRE2 regex to search for in the response.
        case regex(String)
    }
}

extension Endpoint {
    /// The endpoint that health checks of this backend address connect to.
    package func redirected(to target: HealthCheck.Target?) -> Endpoint {
        switch (self, target) {
        case (_, .address(let address)?): address
        case (.ip(let host, _), .port(let port)?): .ip(host, port: port)
        case (.host(let name, _), .port(let port)?): .host(name, port: port)
        default: self
        }
    }
}

extension HealthCheck.Request {
    /// Returns the FastCGI part of the check, or nil if it is sent as HTTP.
    ///
    /// An `http` check on another port goes to a separate server.
    package func fastCGIRequest(isTrafficPort: Bool) -> FastCGIRequest? {
        guard let application = self.fastCGI, isTrafficPort || self.namesScript else { return nil }
        let path: String = String(self.path.prefix { $0 != "?" })
        guard let script = self.namesScript ? Script(name: Array(path.utf8)) : application.rule.script(for: path)
        else { return nil }
        let target: String = self.namesScript ? self.path : application.prefix + self.path
        var request: FastCGIRequest = FastCGIRequest(script, of: application, target: Array(target.utf8))
        // php-fpm compares this name with its `ping.path`.
        if self.namesScript { request.scriptName = script.name }
        // RFC 3875 requires a client address, and applications such as MediaWiki fail without one.
        (request.clientAddress, request.serverAddress) = ("127.0.0.1", "127.0.0.1")
        return request
    }
}
