// All defaults. The reason for each is documented on its property.

extension Configuration {
    /// The default admin API address; local only, since no token is required.
    package static let adminDefault = Endpoint.ip("127.0.0.1", port: 9901)
}

extension Configuration.NodeSettings {
    /// Uses the host name, no zone and one event loop per core.
    package static let defaults = Self(name: nil, threads: nil, stateDirectory: "/var/lib/apus")
}

extension Configuration.Cluster {
    /// The cluster defaults; `insecure` is a placeholder, because the file must choose the security mode.
    static let defaults = Self(
        name: "apus",
        address: .ip("0.0.0.0", port: 7946),
        join: [],
        security: .insecure,
        gossipInterval: .milliseconds(100),
        joinTimeout: .seconds(10)
    )
}

extension Configuration.Drain {
    /// A 5 s notice period, then 30 s to finish.
    package static let defaults = Self(notice: .seconds(5), deadline: .seconds(30))
}

extension Configuration.Log {
    /// `info`, and no access log.
    package static let defaults = Self(level: .info, access: .off)
}

extension Listener.Limits {
    /// 32 KiB and 100 headers per request; no body limit.
    package static let defaults = Self(headerSize: 32 << 10, headerCount: 100, bodySize: nil)
}

extension Listener.Timeouts {
    /// Defaults: 10 s to read the request head, 30 s between body reads, and a 60 s idle timeout.
    package static let defaults = Self(head: .seconds(10), body: .seconds(30), idle: .seconds(60))
}

extension Listener.Sessions {
    /// 16,384 sessions at a time, ended by the idle timeout alone.
    package static let defaults = Self(limit: 16_384, responses: nil)
}

extension Listener.HSTS {
    /// Defaults: a `max-age` of two years, without `includeSubDomains`.
    package static let defaults = Self(
        maxAge: .seconds(2 * 365 * 86_400),
        includesSubdomains: false,
        isPreloaded: false
    )
}

extension Listener.Handshakes {
    /// 1,024 handshakes at a time, 10 s for each.
    package static let defaults = Self(limit: 1_024, timeout: .seconds(10))
}

extension Pool.TLS {
    /// Verifies the certificate against the system trust store.
    package static let defaults = Self(verifies: true, minimumVersion: .version12)
}

extension Pool.Timeouts {
    /// 2 s to connect, 30 s to respond, 60 s idle, 1 h in a tunnel.
    package static let defaults = Self(connect: .seconds(2), response: .seconds(30), idle: .seconds(60))
}

extension Pool.Queue {
    /// Defaults: up to 1,024 queued requests, each waiting at most 5 s.
    package static let defaults = Self(limit: 1_024, timeout: .seconds(5))
}

extension RetrySettings {
    /// Retries only unprocessed or idempotent requests; 4 attempts and a 20 % budget.
    package static let defaults = Self(
        onConnectFailure: true,
        onReset: true,
        statuses: [],
        attempts: 4,
        perTryTimeout: nil,
        includesNonIdempotent: false,
        budget: 20,
        limit: nil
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
        statuses: [502...504],
        window: .seconds(60),
        baseEjection: .seconds(10),
        maxEjection: .seconds(300),
        maxEjectedPercent: 50
    )
}
