// The default values of all settings. The reason for each is documented on the setting's property.

package import Base

extension Configuration {
    /// The default admin API address; local only, since no token is required.
    package static let defaultAdminAddress = Endpoint.ip("127.0.0.1", port: 9901)
}

extension Configuration.NodeSettings {
    /// Defaults: the host name as the node name, no zone, and one event loop per core.
    package static let defaults = Self(
        name: nil,
        threadCount: nil,
        stateDirectory: "/var/lib/apus",
        isStateDirectoryDefault: true
    )
}

extension Configuration.Cluster {
    /// The cluster defaults; `insecure` is a placeholder, because the file must choose the security mode.
    package static let defaults = Self(
        name: "apus",
        address: .ip("0.0.0.0", port: 7946),
        seedAddresses: [],
        security: .insecure,
        gossipInterval: .milliseconds(100),
        joinTimeout: .seconds(10)
    )
}

extension Configuration.Drain {
    /// Defaults: keep accepting connections for 5 s, then give in-flight requests 30 s to finish.
    package static let defaults = Self(noticePeriod: .seconds(5), maxNoticePeriod: .seconds(15), deadline: .seconds(30))
}

extension Configuration.Log {
    /// Defaults: log level `info` and no access log.
    package static let defaults = Self(level: .info, accessDestination: .off)
}

extension Listener.Limits {
    /// Defaults: a request head of at most 32 KiB and 100 headers, and no body size limit.
    package static let defaults = Self(maxHeadBytes: 32 << 10, maxHeaderCount: 100, maxBodyBytes: nil)
}

extension Listener.Timeouts {
    /// Defaults: 10 s to read the request head, 30 s between body reads, and a 60 s idle timeout.
    package static let defaults = Self(requestHead: .seconds(10), body: .seconds(30), idle: .seconds(60))
}

extension Listener.Sessions {
    /// Defaults: up to 16,384 concurrent UDP sessions, which end only by the idle timeout.
    package static let defaults = Self(maxConcurrentSessions: 16_384, expectedResponsesPerDatagram: nil)
}

extension Listener.HSTS {
    /// The HSTS defaults: a `max-age` of two years, without `includeSubDomains`.
    package static let defaults = Self(
        maxAge: .seconds(2 * 365 * 86_400),
        includesSubdomains: false,
        sendsPreloadDirective: false
    )
}

extension Listener.Handshakes {
    /// Defaults: up to 1,024 concurrent TLS handshakes, each with a 10 s timeout.
    package static let defaults = Self(maxConcurrent: 1_024, timeout: .seconds(10))
}

extension Pool.TLS {
    /// Defaults: verify the backend's certificate against the system trust store, and require TLS 1.2 or later.
    package static let defaults = Self(verifiesCertificate: true, minimumVersion: .version12)
}

extension Pool.Timeouts {
    /// The default backend timeouts: 2 s to connect, 30 s to respond, 60 s idle, and 1 h idle in a tunnel.
    package static let defaults = Self(connect: .seconds(2), response: .seconds(30), idle: .seconds(60))
}

extension Pool.Queue {
    /// Defaults: up to 1,024 queued requests, each waiting at most 5 s.
    package static let defaults = Self(maxQueuedRequests: 1_024, timeout: .seconds(5))
}

extension RetrySettings {
    /// Defaults: up to 4 attempts for unprocessed or idempotent requests, with retries capped at 20 % of the pool's requests.
    package static let defaults = Self(
        retriesOnConnectFailure: true,
        retriesOnReset: true,
        retriableStatuses: [],
        maxAttempts: 4,
        perTryTimeout: nil,
        retriesNonIdempotent: false,
        budgetPercent: 20,
        maxConcurrentRetries: nil
    )
}

extension Pool.SlowStart {
    /// Default: a backend's weight ramps up over 30 s.
    package static let defaults = Self(window: .seconds(30))
}

extension HealthCheck {
    /// `GET /` every 5 s, expecting 200 within 1 s; down after 3 failures, up after 1 success.
    package static let defaults = Self(
        kind: .http(Request()),
        interval: .seconds(5),
        timeout: .seconds(1),
        healthyThreshold: 1,
        unhealthyThreshold: 3
    )
}

extension PassiveHealth {
    /// Defaults: 5 failures eject a backend for 10 s, growing to 5 min; at most half of a pool is ejected at once.
    package static let defaults = Self(
        consecutiveFailures: 5,
        failureStatuses: [502...504],
        deduplicationWindow: .seconds(60),
        baseEjectionTime: .seconds(10),
        maxEjectionTime: .seconds(300),
        maxEjectedPercent: 50
    )
}
