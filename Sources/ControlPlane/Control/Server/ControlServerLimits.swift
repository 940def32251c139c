import NIOCore

/// Limits of the admin and health servers, which serve a handful of clients that send small requests.
enum ControlServerLimits {
    /// The maximum number of open connections.
    ///
    /// At the limit, a new one evicts an idle client or waits in the backlog.
    static let maxConnections = 256
    /// The connection limit of the health listener, which is exposed to the network.
    static let maxHealthConnections = 4_096
    /// The maximum total size of a request's headers, in bytes.
    static let maxHeaderSize = 16 * 1024
    /// The maximum number of headers in a request.
    static let maxHeaderCount = 64
    /// The maximum request body size in bytes.
    static let maxBodySize = 64 * 1024
    /// The timeout for a request head and between requests.
    ///
    /// It exceeds the usual Prometheus scrape interval of up to 60 s, so Prometheus can reuse its connection.
    static let idleTimeout = TimeAmount.seconds(75)
    /// How long the health listener waits for the one request of a connection.
    static let healthIdleTimeout = TimeAmount.seconds(5)
    /// How long shutdown waits for health probes that have connected to the host's shared socket but not yet sent a request.
    static let healthProbeDrainTimeout = Duration.seconds(1)
    /// The timeout for receiving a request body and for sending a response, capped by the idle timeout.
    static let bodyTimeout = TimeAmount.seconds(10)
}
