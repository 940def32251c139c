/// The timings and results of an exchange, for metrics and the access log.
///
/// Times are monotonic nanoseconds.
struct ExchangeStats {
    /// When the request head was fully received, in monotonic nanoseconds.
    var startedAt: UInt64 = 0
    /// When the request first needed a backend, which is after any buffering; 0 before that.
    var readyAt: UInt64 = 0
    /// When the wait for the response head began, moved later by rate limit delays and the time that the upload took.
    var waitStartedAt: UInt64 = 0
    /// When the request was sent to the backend that responded, in monotonic nanoseconds.
    var requestSentAt: UInt64 = 0
    /// When the first response byte arrived, in monotonic nanoseconds.
    var responseStartedAt: UInt64 = 0
    /// The status that was sent to the client; 0 when none was.
    var status = 0
    /// The backend's own status; 0 before its response, and once the attempt has counted as a failure.
    var backendStatus: Int = 0
    /// Whether the client stopped waiting for the response.
    var isAbandoned: Bool = false
    /// Whether the response had to pause because the client was not reading.
    var hasClientBlocked: Bool = false
    /// Whether the route raises `timeouts.response`, and so expects late responses.
    var isLongPoll: Bool = false
    /// Whether a filter has provided the response in a backend's place.
    var isSupplied: Bool = false
    /// ``BufferedBody/wasChunked`` of that response.
    var wasChunked: Bool = false
    /// Whether the access log needs the heads of the response; set when a line begins.
    var logsResponseHead: Bool = false
    var filterFields: FilterLogFields = FilterLogFields()
    /// The gRPC status, or nil for other requests.
    var grpcStatus: Int?
    /// Bytes of the response sent to the client, head included.
    var bytesOut: UInt64 = 0
    /// The part of ``bytesOut`` before the body; set only with ``logsResponseHead``.
    var headBytes: UInt64 = 0
    /// The number of backend attempts that failed before the last one.
    var retries = 0
    /// The 1-based position of the matched route in its listener; 0 if none matched or there is no access log.
    var routeNumber = 0
    /// The ``AccessLogSelector/Subject/hostPattern``; set when the line of a log with conditions begins.
    var loggedHostPattern: Int = 0

    /// Returns the nanoseconds from the start of the exchange to a timestamp, or nil if that is unset.
    func elapsedNanoseconds(until timestamp: UInt64) -> UInt64? {
        timestamp > 0 && timestamp >= self.startedAt ? timestamp - self.startedAt : nil
    }

    /// Returns the nanoseconds that the client waited for the response head, or has waited so far.
    func headTime(now: UInt64) -> UInt64 {
        let end: UInt64 = self.responseStartedAt > 0 ? self.responseStartedAt : now
        return end > self.waitStartedAt ? end &- self.waitStartedAt : 0
    }

    /// Restarts the wait for the response head, keeping the time spent queued and connecting.
    mutating func requestBodyForwarded(now: UInt64) {
        if self.responseStartedAt == 0 { self.waitStartedAt = now &- (self.requestSentAt &- self.readyAt) }
    }

    /// Resets the record for a new exchange.
    mutating func begin(now: UInt64) {
        self.startedAt = now
        self.readyAt = 0
        self.waitStartedAt = now
        self.requestSentAt = 0
        self.responseStartedAt = 0
        self.status = 0
        self.backendStatus = 0
        self.isAbandoned = false
        self.hasClientBlocked = false
        self.isLongPoll = false
        self.isSupplied = false
        self.wasChunked = false
        self.filterFields = FilterLogFields()
        self.bytesOut = 0
        self.retries = 0
        self.routeNumber = 0
    }
}
