import Routing

/// The timings and results of a TCP stream, for metrics and the access log.
///
/// Times are monotonic nanoseconds.
struct TCPStreamStats {
    /// When the client connected, in monotonic nanoseconds.
    var startedAt: UInt64 = 0
    /// When the backend connection was established, in monotonic nanoseconds, or 0 if it never was.
    var connectedAt: UInt64 = 0
    /// Bytes forwarded from the client to the backend.
    private(set) var bytesIn: UInt64 = 0
    /// Bytes forwarded from the backend to the client.
    private(set) var bytesOut: UInt64 = 0
    /// The value of ``bytesOut`` when the client half-closed; nil before.
    var bytesOutAtClientClose: UInt64?
    /// Whether the client closed soon after connecting, without sending data.
    var hasClientLeftSilently: Bool = false
    /// The number of failed backend attempts.
    var retries = 0
    /// The 1-based position of the matched route in its listener; 0 if none matched.
    var routeNumber = 0
    /// The backends that failed this stream and why, formatted for the access log.
    var failedAttemptsLogValue = ""
    /// Why the stream ended prematurely, or nil after a clean close.
    var failureReason: LocalResponseReason?
    /// The traffic counter for the stream's listener and backend, or nil while it has no backend.
    var trafficCounter: TCPBackendTrafficCounters?
    /// Whether the stream has been recorded in metrics and the log.
    var isLoggedAndCounted = false

    /// Counts bytes forwarded to the backend.
    mutating func countBytesIn(_ count: Int) {
        self.bytesIn &+= UInt64(count)
        self.trafficCounter?.bytesFromClients &+= UInt64(count)
    }

    /// Counts bytes forwarded to the client.
    mutating func countBytesOut(_ count: Int) {
        self.bytesOut &+= UInt64(count)
        self.trafficCounter?.bytesToClients &+= UInt64(count)
    }
}
